// resolve_commit: finds out whether a COMMIT took effect when its server was lost before the reply.
// The transaction ID is queried in the COMMIT's own write, and the new primary knows its status.
#pragma once

#include "child/protocol/commit_outcome.h"
#include "child/session/core/session_core.h"

namespace weir::child {

class CommitResolver {
public:
  // No setting of the client changes how the time is written.
  static constexpr std::string_view kXidQuery =
      "SELECT pg_catalog.txid_current_if_assigned(), "
      "pg_catalog.encode(pg_catalog.timestamptz_send(pg_catalog.clock_timestamp()), 'hex')";

  explicit CommitResolver(SessionCore& core) : core_(core), client_(core.client) {}

  // Call for each batch. True if kXidQuery must precede it.
  bool on_send(const Batch& batch) {
    commit_.xid = 0;
    return client_.config().resolve_commit && client_.servers->replicates() &&
           is_plain_commit(batch);
  }
  void on_xid_row(Bytes body);
  bool knows_xid() const { return commit_.xid != 0; }

  // The node is lost. True if the client waits for the outcome; it gets `unknown` if there is none.
  bool begin(int node, Error unknown);
  bool pending() const { return lost_ != nullptr; }
  AskOutcome next_step() const;
  // Calls `done` with the transaction's proved_status().
  SetupQueryPtr query(Backend& primary, std::function<void(std::string_view)> done) const;
  // Answers the client and ends its transaction. `status` is empty if it is unknown.
  // If it returns an error instead, the client must be disconnected with that.
  [[nodiscard]] std::optional<Error> answer(std::string_view status);

private:
  struct LostCommit {
    int node = -1;
    Monotonic since;
    std::vector<Sent> unanswered;
    Error unknown;
  };
  bool is_plain_commit(const Batch& batch) const;

  SessionCore& core_;
  const ClientContext& client_;
  CommitRecord commit_;
  std::unique_ptr<LostCommit> lost_;
};

} // namespace weir::child

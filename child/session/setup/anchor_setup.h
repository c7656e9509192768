// pgweir's own queries on the primary for a transaction that reads on a standby. See SplitState.
#pragma once

#include "child/session/routing/table_locks.h"

namespace weir::child {

class AnchorSetup {
public:
  explicit AnchorSetup(SessionCore& core)
      : core_(core), client_(core.client), split_(core.transaction.split()) {}

  // Begins the anchor, unless the transaction is already open on that connection, and locks the
  // relations of the plan. The first call also reads the server's defaults, which can have changed
  // since the login.
  SetupQueryPtr open(Backend& primary, const Batch& batch, const RoutePlan& plan);
  // The error that has ended the wait for those locks. It is the answer to the batch.
  std::optional<Error> take_lock_error() {
    const std::unique_ptr<Error> error = std::move(lock_error_);
    return error != nullptr ? std::optional(std::move(*error)) : std::nullopt;
  }
  // What makes the anchor the client's transaction, in place of SessionState::block().
  std::vector<std::string> continuation() const;
  // Call when continuation() has run.
  void on_continued();
  // Rolls back an anchor whose transaction has ended elsewhere, without waiting for the reply.
  void end_unused();
  // Before a batch on any connection. Lifts the primary's idle timeout if the batch runs elsewhere,
  // and otherwise restores it. Null if there is nothing to do.
  SetupQueryPtr adjust_idle_timeout(Backend& backend, const Batch& batch);

private:
  // The statements that lock relations, and what they achieve.
  struct Locks {
    std::string settings{}; // these must come first
    std::string sql{};      // empty if no lock is missing
    std::size_t anchored_texts = 0;
    std::vector<std::uint64_t> keys{};
  };
  Locks locks_for(const RoutePlan& plan) const;
  SetupQueryPtr begin(Backend& primary, const Batch& batch, Locks locks);
  SetupQueryPtr add_locks(Backend& primary, Locks locks);
  void on_opened(Backend& primary, const InternalResult& result, bool has_lifted);
  void on_locked(Backend& primary, const Locks& locks, const InternalResult& result);

  SessionCore& core_;
  const ClientContext& client_;
  SplitState& split_;
  std::unique_ptr<Error> lock_error_;
};

} // namespace weir::child

// A standby can show a commit that the primary still hides, for example while it waits for a
// synchronous standby. Before a transaction that has read there continues on the primary, this
// finds such commits and waits for them. Otherwise an UPDATE could miss a row that was just read.
//
// Both servers are queried at the same time: the primary for the transactions that it hides, and
// the standby for those that it has seen commit. Only an old transaction needs a second query
// there. The result is exact, also for writers that do not use pgweir.
#pragma once

#include "child/session/core/session_core.h"

namespace weir::child {

class VisibilityWait {
public:
  explicit VisibilityWait(SessionCore& core) : core_(core), client_(core.client) {}

  // For a batch that runs on the primary.
  bool is_due(const Batch& batch) const;
  // While is_due(). Wait: a connection that it needs is running another setup query. Sleep: the
  // caller must arrange for a pause before the next call.
  Step next(Backend& primary);

  // Another query on the primary can end with these statements, and pass on its result. If only
  // they fail, its status is 'T'.
  static std::span<const std::string_view> snapshot_statements();
  void on_snapshot(const InternalResult& result);
  // The companion of that query. It rolls back the standby's copy of the transaction, which is
  // deferred from then on. Null if no standby can be queried now.
  SetupQueryPtr query_recent_commits(const Backend& primary);

  void next_batch() {
    snapshot_.clear();
    recent_ = {};
    hidden_.clear();
    has_polled_ = false;
  }

private:
  // What a standby has returned to query_recent_commits().
  struct RecentCommits {
    int node = -1;
    std::string text; // see hidden_commits()
  };

  Backend* standby_to_query(int node, const Backend& primary) const;
  bool compare_recent_commits();
  std::string after_rollback(Backend& standby, std::string sql) const;
  void add_hidden(std::string_view ids);
  SetupQueryPtr ask_standby(Backend& standby);
  SetupQueryPtr poll(Backend& primary);
  void give_up(const InternalResult& result);

  SessionCore& core_;
  const ClientContext& client_;
  std::string snapshot_; // the primary's, as xmin:xmax:xip
  std::string hidden_;   // transaction IDs, separated by commas
  RecentCommits recent_;
  bool has_polled_ = false;
};

} // namespace weir::child

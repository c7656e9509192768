// A standby can show a commit that the primary still hides, for example while it waits for a
// synchronous standby. Before a transaction that has read there continues on the primary, this
// finds such commits and waits for them. Otherwise an UPDATE could miss a row that was just read.
//
// The primary's snapshot gives the transactions that it hides, and the standby says which of those
// it has seen commit. So the result is exact, also for writers that do not use pgweir.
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

  void next_batch() {
    snapshot_.clear();
    hidden_.clear();
    has_polled_ = false;
  }

private:
  SetupQueryPtr ask_standby(Backend& standby);
  SetupQueryPtr poll(Backend& primary);
  void give_up(const InternalResult& result);

  SessionCore& core_;
  const ClientContext& client_;
  std::string snapshot_; // the primary's, as xmin:xmax:xip
  std::string hidden_;   // transaction IDs, separated by commas
  bool has_polled_ = false;
};

} // namespace weir::child

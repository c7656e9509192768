// The exclusive locks of a session's transaction. They are noted in shmem::TableLocks, because a
// transaction that has read those tables on a standby cannot make them wait (rule 51).
#pragma once

#include "child/routing/recent_tables.h"
#include "child/routing/route_plan.h"
#include "child/session/core/session_core.h"

namespace weir::child {

class HeldLocks {
public:
  explicit HeldLocks(const SessionCore& core) : core_(core), client_(core.client) {}

  // For each batch on the primary.
  void on_sent(const RoutePlan& plan);
  void on_transaction_end() {
    if (keys_.empty()) return;
    note_all();
    keys_ = {};
    unresolved_ = {};
  }

private:
  void add_statement(const parser::Statement& statement, const RoutePlan& plan);
  void add(const TableKeys& keys);
  void resolve();
  void note_all();

  const SessionCore& core_;
  const ClientContext& client_;
  std::vector<std::uint64_t> keys_;
  // Each may be a view or a partition, which readers know by the names of other tables.
  std::vector<std::pair<parser::Name, ContextId>> unresolved_;
};

} // namespace weir::child

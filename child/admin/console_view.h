// What the console's SHOW commands are made of: everything at one moment, gathered by the caller.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "child/admin/census.h"
#include "common/admin/console_names.h"
#include "common/admin/statement_report.h"
#include "common/admin/traffic.h"
#include "common/config/config.h"
#include "common/config/effective.h"
#include "common/ledger/ledger.h"
#include "common/shmem/budget_board.h"
#include "common/shmem/counters/connection_events.h"
#include "common/shmem/pooler_state.h"
#include "common/shmem/relay_list.h"
#include "common/shmem/views/node_view.h"
#include "common/shmem/warnings.h"

namespace weir::admin {

struct ConsoleView {
  const config::Config* config = nullptr;
  const shmem::NodeView* nodes = nullptr;
  std::int32_t children = 0; // processes that run
  Census census;             // pools merged
  std::vector<ledger::PoolRow> leases;
  std::vector<ledger::Override> overrides;
  std::vector<DatabaseTraffic> traffic;
  shmem::EventTotals events;
  StatementReport statements;                         // for SHOW STATEMENTS, ADVICE and GAIN
  std::shared_ptr<const shmem::BudgetBoard> budget;   // for SHOW BUDGET and SHOW TENANTS
  std::shared_ptr<const shmem::ProblemList> warnings; // for SHOW WARNINGS
  std::shared_ptr<const shmem::RelayList> relays;     // for SHOW RELAYS
  const shmem::PoolerState* pooler = nullptr;         // null: no command has set anything
  // By the name with which they logged in. The users of the password file are listed too.
  std::map<std::string, std::int32_t> clients_by_user;
};

} // namespace weir::admin

// Executes pgweir's own commands in a session: SHOW POOL_*, SHOW ROUTE, PGPOOL and WAIT FOR LSN.
#pragma once

#include "child/console/console.h"
#include "child/protocol/local_replies.h"
#include "child/routing/show_route.h"
#include "child/session/core/session_core.h"
#include "child/session/prepared/client_statements.h"
#include "child/session/reads/cache_access.h"
#include "child/session/routing/read_balancer.h"
#include "child/session/routing/router.h"
#include "child/state/session_settings.h"
#include <map>

namespace weir::child {

class LocalExecutor {
public:
  LocalExecutor(SessionCore& core, CausalReads& causal, ReadBalancer& balancer,
                const Router& router, const CacheAccess& cache, ClientStatements& statements,
                SessionSettings& overrides)
      : core_(core), client_(core.client), causal_(causal), balancer_(balancer), router_(router),
        cache_(cache), statements_(statements), overrides_(overrides) {}

  // All statements of the batch are such commands.
  bool handles(const Batch& batch) const;
  // The batch needs the primary's WAL position, which is not known yet.
  bool awaits_sample(const Batch& batch) const;
  // The error of a WAIT FOR LSN. Unlike those of execute(), it must abort the transaction.
  std::optional<Error> refusal(const Batch& batch) const;
  // Runs at most one command, so that the caller can yield.  Does not append ReadyForQuery.
  LocalReply execute(const Batch& batch, std::string& out);
  void on_transaction_end() {
    if (!portals_.empty()) portals_.clear();
    memory_ = next_item_ = 0;
  }
  // A batch is partly executed, and may have closed the statements that it uses.
  bool in_progress() const { return next_item_ > 0; }
  bool idle() const { return portals_.empty(); }
  std::size_t memory() const { return memory_; }

private:
  int load_balance_node(std::string_view command);
  LocalPortal take_portal(std::string_view name);
  Status answer(const Batch& batch, const BatchItem& item, LocalPortal& portal, std::string& out);
  Status fetch(const Batch& batch, const BatchItem& item, LocalPortal& portal, std::string& out);
  Result<LocalAnswer> run(const Batch& batch, const parser::Statement& command);
  RouteAnswer explain_route(const Batch& batch, std::string_view text) const;
  Result<LocalAnswer> show_last_lsn() const;
  Result<std::optional<std::uint64_t>> awaited_lsn(const parser::Statement& command) const;
  Result<LocalAnswer> wait_for_lsn(const parser::Statement& command);
  config::Config shown_config() const;
  LocalAnswer delete_cached(std::string_view text) const;
  Result<LocalAnswer> run_pgpool(std::string_view words);
  Result<std::vector<admin::Column>> describe(const parser::Statement& command) const;

  SessionCore& core_;
  const ClientContext& client_;
  CausalReads& causal_;
  ReadBalancer& balancer_;
  const Router& router_;
  const CacheAccess& cache_;
  ClientStatements& statements_;
  SessionSettings& overrides_;
  std::map<std::string, LocalPortal> portals_;
  std::size_t memory_ = 0;
  std::size_t next_item_ = 0;
};

} // namespace weir::child

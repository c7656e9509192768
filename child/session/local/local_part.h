// Local answers: the statements that need no server.
#pragma once

#include "child/session/core/input_scheduler.h"
#include "child/session/local/local_executor.h"
#include "child/session/local/local_statements.h"
#include "child/session/local/local_transaction.h"
#include "child/session/reads/read_path.h"

namespace weir::child {

struct LocalComponents {
  LocalComponents(SessionCore& core, TrackingComponents& tracking, ClientStatements& prepared,
                  RoutingComponents& routing, const CacheAccess& cache, SessionSettings& overrides)
      : commands(core, routing.causal, routing.balancer, routing.router, cache, prepared,
                 overrides),
        transaction(core, routing.router, tracking.sync, tracking.effects, prepared),
        statements(core, tracking.effects, prepared) {}

  LocalExecutor commands;
  LocalTransaction transaction;
  LocalStatements statements;
};

class LocalPart : LocalComponents {
public:
  LocalPart(SessionCore& core, TrackingPart& tracking, PreparedPart& prepared, RoutingPart& routing,
            const ReadPath& reads, SessionSettings& overrides, InputScheduler& scheduler)
      : LocalComponents(core, tracking.components(), prepared.components().statements,
                        routing.components(), reads.cache(), overrides),
        core_(core), client_(core.client), prepared_(prepared.components()),
        routing_(routing.components()), scheduler_(scheduler) {}
  LocalComponents& components() { return *this; }

  bool is_own_command(Batch& batch) {
    resolve(batch);
    return commands.handles(batch);
  }
  // Finds the statements that the batch names. Next if it needs a server, or a server will skip it.
  Step answer(Batch& batch);
  // After an answer, call until it is null: closes a deallocated statement on a connection.
  SetupQueryPtr next_close() { return core_.closing() ? nullptr : statements.next_close(); }
  void on_ready(Backend& backend) { statements.on_ready(backend, core_.exchange.failed()); }
  void on_transaction_end() { commands.on_transaction_end(); }

  std::size_t memory() const { return commands.memory(); }
  bool can_save() const { return commands.idle(); }

private:
  void resolve(Batch& batch) { prepared_.statements.resolve(batch, commands.in_progress()); }
  Step run_own_commands(const Batch& batch, std::string& out);
  Step send_reply(const Batch& batch, LocalReply reply, std::string& out);

  SessionCore& core_;
  const ClientContext& client_;
  PreparedComponents& prepared_;
  RoutingComponents& routing_;
  InputScheduler& scheduler_;
};

} // namespace weir::child

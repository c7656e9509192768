// Local answers: the statements that need no server.
#pragma once

#include "child/session/core/input_scheduler.h"
#include "child/session/local/local_executor.h"
#include "child/session/local/local_statements.h"
#include "child/session/local/local_transaction.h"
#include "child/session/reads/read_path.h"

namespace weir::child {

class LocalPart {
public:
  LocalPart(SessionCore& core, TrackingPart& tracking, PreparedPart& prepared, RoutingPart& routing,
            const ReadPath& reads, SessionSettings& overrides, InputScheduler& scheduler)
      : commands(core, routing.causal, routing.balancer, routing.router, reads.cache(),
                 prepared.statements, overrides),
        transaction(core, routing.router, tracking.sync, tracking.effects, prepared.statements),
        statements(core, tracking.effects, prepared.statements), core_(core), client_(core.client),
        prepared_(prepared), routing_(routing), scheduler_(scheduler) {}

  bool is_own_command(Batch& batch) {
    resolve(batch);
    return commands.handles(batch);
  }
  // Finds the statements that the batch names. Next if it needs a server, or a server will skip it.
  Step answer(Batch& batch);
  // After an answer, call until it is null: closes a deallocated statement on a connection.
  SetupQueryPtr next_close() { return core_.closing() ? nullptr : statements.next_close(); }
  void on_ready(Backend& backend) { statements.on_ready(backend, core_.exchange.failed()); }

  LocalExecutor commands;
  LocalTransaction transaction;
  LocalStatements statements;

private:
  void resolve(Batch& batch) { prepared_.statements.resolve(batch, commands.in_progress()); }
  Step run_own_commands(const Batch& batch, std::string& out);
  Step send_reply(const Batch& batch, LocalReply reply, std::string& out);

  SessionCore& core_;
  const ClientContext& client_;
  PreparedPart& prepared_;
  RoutingPart& routing_;
  InputScheduler& scheduler_;
};

} // namespace weir::child

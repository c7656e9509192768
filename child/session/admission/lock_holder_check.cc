#include "child/session/admission/lock_holder_check.h"

#include "common/base/sqlstate.h"

namespace weir::child {

SetupQueryPtr LockHolderCheck::query_if_due() {
  // pg_blocking_pids() stops the lock manager briefly, so it runs only for the waiters.
  static constexpr std::string_view kFindWaiter =
      "SELECT pid FROM pg_catalog.pg_locks WHERE CASE WHEN NOT granted THEN "
      "pg_catalog.pg_backend_pid() OPERATOR(pg_catalog.=) ANY (pg_catalog.pg_blocking_pids(pid)) "
      "END LIMIT 1";
  const Monotonic now = core_.client.now();
  if (!pins_.has(Pin::Locks) || now < due_at_) return nullptr;
  Backend* backend = core_.connections.primary();
  if (backend == nullptr || !is_switching_from(*backend)) return nullptr;
  const bool is_idle = backend->alive() && backend->status == 'I' && core_.exchange.idle() &&
                       core_.exchange.at_sync_point() && !core_.connections.is_busy(*backend);
  if (!is_idle) return nullptr;
  due_at_ = now + kPeriod;
  return setup_check(*backend, {kFindWaiter},
                     [this](InternalResult& result) { return on_result(result); });
}

bool LockHolderCheck::is_switching_from(const Backend& backend) const {
  const ClientContext& client = core_.client;
  // A member without a quorum holds its writes too, but no switchover waits for them.
  if (!client.servers->replicates() || client.servers->is_out_of_touch()) return false;
  const shmem::NodeView& nodes = client.nodes();
  if (nodes.primary >= 0) return nodes.held && client.is_primary(backend);
  // The other members of a watchdog cluster see a switchover as the loss of the primary.
  return client.config().use_watchdog && nodes.has(backend.node()) &&
         nodes.at(backend.node()).fenced();
}

SetupOutcome LockHolderCheck::on_result(InternalResult& result) const {
  if (result.error) {
    core_.client.warn_once("lock holder",
                           "cannot check whether a switchover waits for this client's advisory "
                           "lock, so the switchover may time out: {}",
                           result.error->one_line());
    return SetupOutcome::Continue;
  }
  if (result.rows.empty() || result.rows.front().empty()) return SetupOutcome::Continue;
  result.error = make_fatal(
      sqlstate::kAdminShutdown, "terminating connection because of a switchover",
      fmt::format("The switchover ends this session's advisory locks, and server process {} is "
                  "waiting for one of them.",
                  result.rows.front().front().value_or("")),
      "Connect again. The current statement has not run.");
  return SetupOutcome::Disconnect;
}

} // namespace weir::child

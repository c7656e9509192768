// The admit step: whether a batch may start on its node now. Every batch that is not pipelined
// passes here, plain reads too. A batch that is not admitted waits in the WaitQueue.
#pragma once

#include "child/pool/limit_errors.h"
#include "child/routing/catalog_lookup.h"
#include "child/routing/route_plan.h"
#include "child/session/core/session_core.h"
#include "common/base/sqlstate.h"

namespace weir::child {

// Another proxy has made a switchover, so the node that this one calls the primary lacks commits.
inline bool awaits_new_primary(const ClientContext& client) {
  const shmem::WalPositions* positions = client.servers->positions();
  return positions != nullptr && client.causal_mode() == config::CausalMode::Strict &&
         positions->primary_is_replaced(client.now_us());
}

// A switchover holds new transactions. Without contact to the watchdog's quorum an open one stops
// too, because the primary may have been replaced and its commit would be lost.
inline bool is_admitted(const SessionCore& core, int node) {
  const ClientContext& client = core.client;
  const Transaction& transaction = core.transaction;
  const ServerGroup& servers = *client.servers;
  if (node < 0) return false;
  if (client.standby_only && client.node(node).role == shmem::NodeRole::Standby) return true;
  const Backend* awaited = core.awaited_primary();
  const bool is_awaited = awaited != nullptr && awaited->node() == node;
  if (node != transaction.node() && !is_awaited)
    return node != servers.nodes().primary ||
           (!servers.nodes().held && !servers.is_out_of_touch() && !awaits_new_primary(client));
  const bool may_commit = is_awaited || (transaction.status() == 'T' && !transaction.on_standby());
  if (!may_commit || !client.config().use_watchdog) return true;
  return !servers.is_out_of_touch() && client.node(node).status != shmem::NodeStatus::Down;
}

// An isolated pgweir has no primary to run a read of names that it has not looked up yet. True if
// the batch should wait for the lookup, which a standby answers, instead of being refused.
inline bool awaits_lookup_in_isolation(const ClientContext& client, const lb::Target& target,
                                       const RoutePlan& plan) {
  Cluster& cluster = client.services.cluster;
  if (cluster.isolation().passage() != shmem::Passage::Reads || cluster.login_node() < 0 ||
      (target.reason != lb::Reason::CatalogPending && target.cause != lb::Reason::CatalogPending))
    return false;
  const auto misses = [](const Resolution& one) { return !one.resolved.missing.empty(); };
  const auto fails = [&](const Resolution& one) {
    return misses(one) &&
           !client.services.catalog_lookup.will_answer(client.catalog(), one.resolved.missing);
  };
  return plan.any_text(misses) && !plan.any_text(fails);
}

// For a batch that crash_rule.h keeps from running now. `is_final`: waiting would not change that.
inline Step hold_after_crash(SessionCore& core, bool is_final) {
  constexpr Milliseconds kPoll{20};
  const ClientContext& client = core.client;
  if (!is_final && client.now() < core.wait_deadline()) {
    client.services.waiters.wake_within(kPoll);
    return Step::park(ClientState::AwaitServerCheck);
  }
  return core.reject(make_fatal(
      sqlstate::kConnectionFailure, "server connection was lost; the request had no effect",
      "A server crashed while it ran the statement. The statement may be the cause, so it was not "
      "run again.",
      "See the server's log."));
}

// For a client that waits for a primary: the setting with which standbys would serve its reads.
// Empty if its reads do not wait for that reason.
inline std::string outage_reads_hint(const ClientContext& client) {
  const bool reads_wait = client.effective_causal_mode() != config::CausalMode::Off &&
                          client.has_other_nodes() &&
                          client.config().causal_reads_outage_timeout < 0;
  return reads_wait ? " With causal_reads_outage_timeout, a standby serves reads meanwhile, "
                      "possibly without the latest commits."
                    : "";
}

// Why a batch must not wait for admission any longer.
inline std::optional<Error> admission_error(const ClientContext& client, Monotonic deadline) {
  if (client.services.cluster.isolation().refuses_writes()) {
    Error error = is_isolated();
    if (client.effective_causal_mode() == config::CausalMode::Strict)
      error.detail = "Strict reads of tables need the primary too. With causal_reads = session, "
                     "standbys serve them, possibly without the latest commits.";
    return error;
  }
  if (client.services.cluster.nothing_reachable() &&
      !client.services.control.state().paused(client.identity.database))
    return nothing_is_reachable(client.nodes());
  if (client.now() < deadline) return std::nullopt;
  if (const int drained = client.services.cluster.drained_primary(); drained >= 0) {
    return make_error(sqlstate::kCannotConnectNow, "query_wait_timeout: the primary is drained", {},
                      fmt::format("Run ATTACH NODE {} on the admin console to resume writes.{}",
                                  drained, outage_reads_hint(client)));
  }
  return make_error(
      sqlstate::kCannotConnectNow, "query_wait_timeout: no primary server was found in time",
      refused_primary_or(client.nodes(), "No reachable node is known to be the primary."),
      "Run SHOW POOL_NODES on the admin console (database pgweir) to see the state of each node and the reason." +
          outage_reads_hint(client));
}

} // namespace weir::child

#include "cluster/cluster_context.h"

#include <utility>

#include "cluster/etcd_coordinator.h"
#include "common/base/log.h"
#include "common/config/modes.h"
#include "common/config/topology.h"

namespace weir::cluster {
namespace {

std::unique_ptr<Coordinator> make_coordinator(const ClusterHost& host, NodeTableWriter& nodes) {
  if (!host.config->use_watchdog) return std::make_unique<Coordinator>();
  return std::make_unique<EtcdCoordinator>(host.loop, host.mapping, host.watchdog, nodes,
                                           host.member);
}

} // namespace

ClusterContext::ClusterContext(ClusterHost from)
    : host(std::move(from)), nodes(host.mapping), stored(config(), nodes, pause),
      coordinator(make_coordinator(host, nodes)) {}

ServerLogin ClusterContext::login(int node, security::ServiceRole role) const {
  return service_login(config(), view(), node, host.credentials, role);
}

std::unique_ptr<ServerQuery> ClusterContext::new_query(int node, security::ServiceRole role) const {
  return std::make_unique<ServerQuery>(host.loop, login(node, role));
}

NodeAddress ClusterContext::address(int node) const {
  return {node, std::string(view().at(node).hostname.view()), view().at(node).port, login(node)};
}

void ClusterContext::publish() {
  const bool changed = nodes.update(config());
  if (changed) host.wake_children();
  // A fence must be on disk before the other members learn that it is in effect here.
  stored.save();
  coordinator->published();
  if (!changed) return;
  if (const int primary = view().primary; primary >= 0) {
    const int previous = std::exchange(last_primary_, primary);
    if (previous >= 0 && previous != primary) ++host.mapping.status().primary_changes;
  }
  script_calls.table_changed(config(), coordinator->leads(),
                             failover_mode() == shmem::FailoverMode::Command);
}

void ClusterContext::check(int node) {
  host.mapping.looks().add(node);
  host.health.notify();
}

void ClusterContext::check_all() {
  for (int node = 0; node < view().count; ++node) host.mapping.looks().add(node);
  host.health.notify();
}

void ClusterContext::note_patroni() {
  if (!std::exchange(saw_patroni_, true))
    log::info(
        "the servers are managed by Patroni: pgweir follows its failovers and promotes no standby");
}

shmem::FailoverMode ClusterContext::failover_mode() const {
  using enum shmem::FailoverMode;
  const bool has_command = config::fails_over_by_command(config());
  if (managed_by_patroni() && !has_command) return nodes.patroni().paused ? PatroniPaused : Patroni;
  if (host.holds_failover() || pause.paused() || drains.holds_failover()) return Paused;
  if (has_command) return Command;
  return config().auto_promote && config().backends.size() > 1 ? Armed : Off;
}

FailoverPolicy ClusterContext::failover_policy() const {
  FailoverPolicy policy{static_cast<std::uint64_t>(config().promote_max_lag), {}};
  for (const config::BackendConfig& backend : config().backends) {
    if (backend.discovered) policy.discovered.push_back(static_cast<int>(policy.priorities.size()));
    policy.priorities.push_back(backend.promote_priority);
  }
  // While the mode cannot begin, the set is empty and proves nothing.
  if (config::modes_of(config()).synchronous_commits && !managed_by_patroni())
    policy.synchronous = synchronous.state().set;
  policy.is_strict = synchronous_mode() == SynchronousMode::Strict;
  policy.sites = config::sites_of(config());
  policy.accepted = config().accept_loss;
  policy.by_command = config::has_failover_command(config());
  return policy;
}

SynchronousMode ClusterContext::synchronous_mode() const {
  // A list that is already in place must be maintained, or commits would hang.
  const bool may_not_begin =
      synchronous.member_lacks_mode() && synchronous.state().set.timeline == 0;
  return managed_by_patroni() || may_not_begin ? SynchronousMode::Off
                                               : synchronous_mode_of(config().synchronous_mode);
}

ReplicationLayout ClusterContext::layout() const {
  const std::vector<shmem::Observation> seen = nodes.observations();
  ReplicationLayout layout{
      synchronous_mode(), {}, replicas_of(view(), seen, failover_policy()), config().accept_loss};
  if (view().primary >= 0) layout.primary = seen.at(NodeId(view().primary).index()).replication;
  return layout;
}

StandbyNames ClusterContext::proven_standbys() const {
  if (view().primary < 0) return {};
  return synchronous.state().set.names_on(
      nodes.observations().at(NodeId(view().primary).index()).timeline);
}

} // namespace weir::cluster

#include "upgrade/shared_state.h"

#include <fmt/format.h>

#include "common/config/config.h"
#include "common/shmem/mapping.h"

namespace weir::upgrade {
namespace {

DatabaseState saved(const shmem::DatabaseControl& control) {
  return {std::string(control.name.view()), control.paused, control.resumed, control.disabled};
}

void restore(const DatabaseState& state, shmem::DatabaseControl& control) {
  control.name.assign(state.name);
  control.paused = state.paused;
  control.resumed = state.resumed;
  control.disabled = state.disabled;
}

std::vector<NodeState> save_nodes(shmem::Mapping& mapping) {
  const auto view = std::make_unique<shmem::NodeView>();
  mapping.node_table().read(*view);
  const std::vector<shmem::Observation> seen = mapping.observations().first(view->count);
  std::vector<NodeState> nodes;
  for (int id = 0; id < view->count; ++id) {
    const shmem::Node& node = view->at(id);
    const shmem::Observation& observation = seen[static_cast<std::size_t>(id)];
    // Only the new program's own checks may lead to a failover.
    const bool may_be_primary = view->primary < 0 || id == view->primary;
    nodes.push_back({std::string(node.hostname.view()), node.port, node.usable(),
                     id == view->primary,
                     may_be_primary ? shmem::Belief::Unknown : observation.belief,
                     std::string(observation.text.view()), std::string(node.address.view()),
                     node.usable() && observation.in_recovery >= 0,
                     observation.reported_in_recovery, observation.reported_started_at});
  }
  return nodes;
}

// A first check of a silent standby takes its whole timeout, and writes may wait for all checks.
// The roles that clients have reported would be unknown until a client has used the wrong node.
void remember_nodes(const std::vector<NodeState>& nodes, process::RoleContext& context) {
  for (const NodeState& node : nodes) {
    const bool has_failed =
        node.belief == shmem::Belief::Down || node.belief == shmem::Belief::Doubtful;
    if (!has_failed && node.reported_in_recovery < 0) continue;
    for (int id = 0; id < std::ssize(context.config->backends); ++id) {
      const config::BackendConfig& backend = context.config->backends[static_cast<std::size_t>(id)];
      if (backend.hostname != node.hostname || backend.port != node.port) continue;
      shmem::Observation seen;
      seen.hostname.assign(node.hostname);
      seen.port = node.port;
      seen.belief = has_failed ? node.belief : shmem::Belief::Unknown;
      seen.text.assign(has_failed ? node.trouble : "");
      seen.reported_in_recovery = node.reported_in_recovery;
      seen.reported_started_at = node.reported_started_at;
      context.mapping->observations().publish(id, seen);
    }
  }
}

} // namespace

std::optional<SharedState> save_shared_state(const process::RoleContext& context) {
  shmem::Mapping& mapping = *context.mapping;
  SharedState state;
  if (std::uint64_t epoch = 0; !context.ledger->read_overrides(state.limits, epoch))
    return std::nullopt;
  state.salt_seed = context.salt_seed;
  state.instance_id = mapping.status().instance_id;
  for (int slot = 0; slot < mapping.children(); ++slot)
    state.logins = std::max<std::uint64_t>(state.logins, mapping.logins(slot));
  state.connection_serial = mapping.status().connection_serial;
  state.currval_called = mapping.status().currval_called;
  const auto pooler = std::make_unique<shmem::PoolerState>();
  mapping.pooler().read(*pooler);
  state.suspended = pooler->suspended;
  state.all_databases = saved(pooler->all);
  for (const shmem::DatabaseControl& database : pooler->databases())
    state.databases.push_back(saved(database));
  for (const shmem::StatementOverride& limit : pooler->statement_limits) {
    if (limit.fingerprint != 0) state.statement_limits.push_back(limit);
  }
  state.nodes = save_nodes(mapping);
  return state;
}

std::unique_ptr<shmem::PoolerState> restore_shared_state(const SharedState& state,
                                                         process::RoleContext& context) {
  // The old children can still number a few connections and logins before they leave.
  constexpr std::uint64_t kMargin = 1000;
  shmem::Mapping& mapping = *context.mapping;
  context.salt_seed = state.salt_seed;
  mapping.status().instance_id = state.instance_id;
  for (int slot = 0; slot < mapping.children(); ++slot)
    mapping.logins(slot) = state.logins + kMargin;
  mapping.status().connection_serial = state.connection_serial + kMargin;
  mapping.status().currval_called = state.currval_called;
  for (const ledger::Override& limit : state.limits) context.ledger->set_override(limit);
  remember_nodes(state.nodes, context);

  auto pooler = std::make_unique<shmem::PoolerState>();
  pooler->suspended = state.suspended;
  restore(state.all_databases, pooler->all);
  pooler->count = std::min(state.databases.size(), pooler->entries.size());
  for (std::size_t i = 0; i < pooler->count; ++i)
    restore(state.databases[i], pooler->entries.at(i));
  std::ranges::copy_n(
      state.statement_limits.begin(),
      std::min(std::ssize(state.statement_limits), std::ssize(pooler->statement_limits)),
      pooler->statement_limits.begin());
  return pooler;
}

std::string missing_nodes(const std::vector<NodeState>& before, const shmem::NodeView& view) {
  for (int id = 0; id < view.count; ++id) {
    const shmem::Node& node = view.at(id);
    const auto old = std::ranges::find_if(before, [&](const NodeState& one) {
      return one.hostname == node.hostname.view() && one.port == node.port;
    });
    if (old == before.end() || !old->serves) continue;
    // Health checks may have found another primary, but client roles are only assumed so far.
    const bool has_primary = shmem::has_client_roles(view) ? view.primary == id : view.primary >= 0;
    if (node.keeps_connections() && (!old->is_primary || has_primary)) continue;
    const std::string_view reason = node.reason.view();
    return fmt::format("node {} was in use, but the new program cannot use it: {}", id,
                       reason.empty() ? "it has not answered" : reason);
  }
  return {};
}

} // namespace weir::upgrade

#include "cluster/discovery/discovery_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "common/base/number.h"

namespace weir::cluster {
namespace {

constexpr const char* kOtherCluster =
    "it belongs to another cluster (its system identifier differs)";

// The node is up, and does not lead to several servers as a load balancer does.
bool identifies_server(const shmem::Observation& seen) {
  return seen.belief == shmem::Belief::Up && seen.started_at != 0 && !seen.several_servers;
}

bool has_identity(const shmem::Observation& seen, const ServerIdentity& identity) {
  return identifies_server(seen) && seen.started_at == identity.started_at &&
         seen.system == identity.system;
}

class DiscoveryPlanner {
public:
  DiscoveryPlanner(const config::Discovered& discovered, const DiscoveryMemory& memory,
                   const DiscoveryFacts& facts)
      : facts_(facts),
        memory_(memory), plan_{discovered, {{}, memory.removed, {}, memory.members}, {}, {}},
        has_primary_(facts.view.has(facts.view.primary) &&
                     facts.view.at(facts.view.primary).usable()) {}

  DiscoveryPlan run() && {
    plan_.discovered.system = cluster_system();
    if (plan_.discovered.system == 0) return std::move(plan_);
    remove_nodes();
    // A node that has not been checked yet may be any of the candidates.
    if (std::ranges::none_of(facts_.seen, awaits_first_check)) add_nodes();
    route_entries();
    if (plan_.discovered.nodes.empty() && plan_.discovered.entry_servers.empty())
      plan_.discovered.system = 0; // nothing depends on it
    return std::move(plan_);
  }

private:
  using Origin = DiscoveryCandidate::Origin;

  static bool awaits_first_check(const shmem::Observation& seen) {
    return seen.port != 0 && seen.answer == shmem::Answer::None;
  }
  const shmem::Observation& seen(int id) const {
    return facts_.seen.at(static_cast<std::size_t>(id));
  }
  // The source lists every server, and not only the standbys that stream.
  bool lists_all_servers() const {
    return config::discovery_mode(facts_.config) != config::DiscoveryMode::Replication;
  }
  std::string_view source_name() const {
    const bool is_patroni = config::discovery_mode(facts_.config) == config::DiscoveryMode::Patroni;
    return is_patroni ? "patroni_urls" : "backend_discovery_host";
  }
  bool is_discovered(int id) const { return plan_.discovered.nodes.contains(id); }

  bool is_named(int id) const {
    return !is_discovered(id) ||
           plan_.discovered.entry_servers.contains(plan_.discovered.nodes.at(id).server);
  }

  // The servers that the operator has named define the cluster. The stored identifier applies
  // while they agree with it or do not answer.
  std::uint64_t cluster_system() {
    const std::uint64_t stored = plan_.discovered.system;
    const bool works = has_primary_ && seen(facts_.view.primary).system == stored;
    std::vector<std::uint64_t> named;
    for (int id = 0; id < facts_.view.count; ++id) {
      if (!is_named(id) || seen(id).system == 0) continue;
      const std::string server = fmt::format("{}:{}", seen(id).hostname.view(), seen(id).port);
      if (seen(id).system == stored) plan_.memory.members.insert(server);
      if (id == facts_.view.primary) return seen(id).system;
      // Somebody has run initdb on a member, which is no choice of another cluster.
      if (!works || !plan_.memory.members.contains(server)) named.push_back(seen(id).system);
    }
    if (!named.empty()) return std::ranges::count(named, stored) > 0 ? stored : named.front();
    return facts_.view.count > 0 ? successor_of(stored) : system_of_candidates();
  }

  // The cluster that has replaced a recreated or upgraded one in DNS, or else `stored`.
  std::uint64_t successor_of(std::uint64_t stored) {
    bool is_listed = false;
    for (int id = 0; id < facts_.view.count; ++id) {
      if (facts_.view.at(id).port == 0) continue;
      if (is_named(id)) return stored;
      if (seen(id).system != 0 && seen(id).system != stored) continue; // it is removed anyway
      if (seen(id).belief != shmem::Belief::Down) return stored;
      is_listed |= std::ranges::count(facts_.candidates, plan_.discovered.nodes.at(id).server,
                                      &DiscoveryCandidate::server) > 0;
    }
    plan_.memory.silent_since = memory_.silent_since.value_or(facts_.now);
    const bool is_gone = !is_listed && facts_.source_works &&
                         facts_.now - *plan_.memory.silent_since >= kRemovalDelay;
    const auto is_primary = [](const DiscoveryCandidate& one) {
      return one.origin == Origin::Source && one.identity && !one.identity->standby;
    };
    // An address that has not answered may be a server of the old cluster.
    const auto is_unknown = [this](const DiscoveryCandidate& one) {
      return one.origin == Origin::Source && !one.identity &&
             !is_node_address(facts_.view, one.server);
    };
    if (!is_gone || std::ranges::none_of(facts_.candidates, is_primary) ||
        std::ranges::any_of(facts_.candidates, is_unknown))
      return stored;
    const std::uint64_t found = system_of_candidates();
    if (found == 0 || found == stored) return stored;
    plan_.changes.push_back(
        fmt::format("no node has answered for {} s, and {} lists only another cluster, "
                    "which replaces the earlier one (system identifier {} instead of {})",
                    kRemovalDelay.count(), source_name(), found, stored));
    is_replaced_ = true;
    return found;
  }

  // Without any node, the candidates must agree.
  std::uint64_t system_of_candidates() {
    std::set<std::uint64_t> systems;
    for (const DiscoveryCandidate& candidate : facts_.candidates) {
      if (!candidate.identity) continue;
      const bool counts = lists_all_servers()
                              ? candidate.origin == Origin::Source
                              : !candidate.identity->standby && candidate.identity->has_senders;
      if (counts) systems.insert(candidate.identity->system);
    }
    if (systems.size() > 1)
      plan_.problems.push_back(
          fmt::format("{} belong to several clusters; choose one with backend_hostname0 and "
                      "backend_port0, or with PGWEIR_BACKENDS",
                      lists_all_servers() ? fmt::format("the addresses of {}", source_name())
                                          : "the primaries in [databases]"));
    return systems.size() == 1 ? *systems.begin() : 0;
  }

  bool is_missing(int id, const config::ServerAddress& server) const {
    const bool answers = seen(id).belief != shmem::Belief::Down && !seen(id).gone;
    // A Service that leads to the primary is not in the source, but it is part of the cluster.
    if (answers && plan_.discovered.entry_servers.contains(server)) return false;
    const bool listed =
        std::ranges::count(facts_.candidates, server, &DiscoveryCandidate::server) > 0;
    const bool writable = answers && seen(id).in_recovery == 0;
    if (lists_all_servers()) return !listed && !writable;
    if (seen(id).answer == shmem::Answer::Starting) return false;
    // Only the health check can tell the standbys of one host apart, because they share an address.
    return !answers || !(listed || writable || seen(id).streams);
  }

  // Another node for the same standby: a configured one, or a discovered one with a lower number.
  std::optional<int> duplicate_of(int id) const {
    if (!identifies_server(seen(id)) || seen(id).in_recovery != 1) return std::nullopt;
    for (int other = 0; other < facts_.view.count; ++other) {
      const bool precedes =
          other < id || !facts_.config.backends.at(static_cast<std::size_t>(other)).discovered;
      if (other != id && precedes &&
          has_identity(seen(other), {seen(id).system, seen(id).started_at}))
        return other;
    }
    return std::nullopt;
  }

  // Empty if the node stays.
  std::string reason_for_removal(int id, const config::ServerAddress& server) {
    if (is_replaced_) return "its cluster was replaced";
    if (seen(id).system != 0 && seen(id).system != plan_.discovered.system)
      return "it belongs to another cluster now";
    if (!has_primary_ || id == facts_.view.primary) return {};
    if (facts_.view.at(id).drain.active()) return {}; // the operator has stopped it on purpose
    if (const auto other = duplicate_of(id))
      return fmt::format("it is the same server as node {}", *other);
    if (!facts_.source_works || !is_missing(id, server)) return {};
    const auto known = memory_.missing_since.find(server);
    const Monotonic since = known != memory_.missing_since.end() ? known->second : facts_.now;
    if (facts_.now - since >= kRemovalDelay)
      return fmt::format("it has been missing for {} s", kRemovalDelay.count());
    plan_.memory.missing_since[server] = since;
    return {};
  }

  void remove_nodes() {
    for (const auto& [id, node] : std::map(plan_.discovered.nodes)) {
      const std::string reason = facts_.view.has(id) ? reason_for_removal(id, node.server) : "";
      if (reason.empty()) continue;
      plan_.changes.push_back(
          fmt::format("removed node {} ({}): {}", id, node.server.text(), reason));
      plan_.memory.removed[id] = node.server;
      plan_.discovered.nodes.erase(id);
    }
  }

  // Empty if a server that is not yet a node may become one.
  std::string_view objection_to(const ServerIdentity& identity) const {
    if (identity.system != plan_.discovered.system) return kOtherCluster;
    if (identity.standby)
      return identity.delayed ? "it is a delayed standby (recovery_min_apply_delay is set)" : "";
    if (has_primary_) return "it is writable, but another node is the primary";
    return {};
  }

  void add_nodes() {
    std::set<std::int64_t> added; // one server may have several addresses
    for (const DiscoveryCandidate& candidate : facts_.candidates) {
      if (!candidate.identity || is_node_address(facts_.view, candidate.server)) continue;
      const ServerIdentity& identity = *candidate.identity;
      if (is_node_identity(facts_.seen, identity) || added.contains(identity.started_at)) continue;
      const std::string_view objection = objection_to(identity);
      // An entry may name any server. It becomes a node only as the primary.
      if (candidate.origin == Origin::Entry && (identity.standby || !objection.empty())) continue;
      if (!objection.empty()) {
        plan_.problems.push_back(
            fmt::format("{} is not used: {}", candidate.server.text(), objection));
      } else if (add_node(candidate)) {
        added.insert(identity.started_at);
      }
    }
  }

  bool add_node(const DiscoveryCandidate& candidate) {
    std::optional<int> former;
    for (const auto& [id, server] : plan_.memory.removed) {
      if (server == candidate.server) former = id;
    }
    const auto id = config::free_node_number(facts_.config, plan_.discovered, former);
    if (!id) {
      plan_.problems.push_back(
          fmt::format("all {} node numbers are in use, so further servers are not added",
                      config::kNodeNumbers));
      return false;
    }
    plan_.memory.removed.erase(*id);
    plan_.discovered.nodes[*id] = {candidate.server, candidate.application_name, candidate.api_url};
    plan_.changes.push_back(fmt::format("added node {} ({})", *id, candidate.server.text()));
    return true;
  }

  // An entry keeps its own server until the nodes can serve it.
  void route_entries() {
    if (!has_primary_) return;
    for (const DiscoveryCandidate& candidate : facts_.candidates) {
      const bool is_primary = candidate.origin == Origin::Entry && candidate.identity &&
                              has_identity(seen(facts_.view.primary), *candidate.identity);
      if (is_primary && plan_.discovered.entry_servers.insert(candidate.server).second)
        plan_.changes.push_back(
            fmt::format("{} is the primary, so its [databases] entries get read/write splitting",
                        candidate.server.text()));
    }
  }

  const DiscoveryFacts& facts_;
  const DiscoveryMemory& memory_;
  DiscoveryPlan plan_;
  const bool has_primary_;
  bool is_replaced_ = false; // the cluster of all known nodes
};

} // namespace

DiscoveryPlan plan_discovery(const config::Discovered& discovered, const DiscoveryMemory& memory,
                             const DiscoveryFacts& facts) {
  return DiscoveryPlanner(discovered, memory, facts).run();
}

int node_at(const shmem::NodeView& view, const config::ServerAddress& server) {
  for (int id = 0; id < view.count; ++id) {
    const shmem::Node& node = view.at(id);
    const bool has_host = node.hostname.view() == server.host || node.address.view() == server.host;
    if (has_host && node.port == server.port) return id;
  }
  return -1;
}

int node_with(const std::vector<shmem::Observation>& seen, const ServerIdentity& identity) {
  const auto found =
      std::ranges::find_if(seen, [&](const auto& one) { return has_identity(one, identity); });
  return found != seen.end() ? static_cast<int>(found - seen.begin()) : -1;
}

std::optional<int> port_in_application_name(std::string_view name) {
  const std::size_t colon = name.rfind(':');
  if (colon == std::string_view::npos) return std::nullopt;
  // PostgreSQL cannot listen on a privileged port, so a small number has another meaning.
  constexpr int kFirstUnprivilegedPort = 1024;
  return number_between<int>(name.substr(colon + 1), kFirstUnprivilegedPort, UINT16_MAX);
}

shmem::Observation screen_discovered(shmem::Observation seen, std::uint64_t system) {
  const bool is_member = seen.system != 0 && seen.system == system;
  if (is_member || seen.belief == shmem::Belief::Unknown) return seen;
  const std::string_view objection =
      seen.system == 0 ? "its system identifier has not been read yet" : kOtherCluster;
  if (seen.belief == shmem::Belief::Up) {
    seen.belief = shmem::Belief::Doubtful;
    if (seen.text.view().empty()) seen.text.assign(objection);
  }
  seen.gone = true;
  seen.saturated = false;
  seen.in_recovery = seen.reported_in_recovery = -1;
  seen.system = 0;
  seen.timeline = 0;
  return seen;
}

} // namespace weir::cluster

#include "cluster/nodes/next_view.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <tuple>

#include "cluster/nodes/client_roles.h"

namespace weir::cluster {
namespace {

using shmem::Exclusion, shmem::NodeAdmin, shmem::NodeRole, shmem::NodeStatus, shmem::RoleSource;

// What identifies the primary. With NodeOrder it is the first usable node.
enum class RoleBasis : std::uint8_t { HealthChecks, Clients, NodeOrder };

NodeStatus status_of(shmem::Belief belief) {
  if (belief == shmem::Belief::Unknown) return NodeStatus::Unknown;
  if (belief == shmem::Belief::Doubtful) return NodeStatus::Suspect;
  return belief == shmem::Belief::Up ? NodeStatus::Up : NodeStatus::Down;
}

// The server's row in `old`, where it may have another number; an empty row for a new server.
shmem::Node previous_row(const shmem::NodeView& old, int id, const config::BackendConfig& backend) {
  const auto matches = [&](const shmem::Node& node) {
    return node.hostname.view() == backend.hostname && node.port == backend.port;
  };
  if (old.has(id) && matches(old.at(id))) return old.at(id);
  const auto* const row = std::ranges::find_if(old.nodes, matches);
  return row != old.nodes.end() ? *row : shmem::Node{};
}

std::string_view reason_of(const shmem::Node& node, const shmem::Observation& seen) {
  if (node.fenced())
    return "it is fenced, and will be attached again when it streams from the primary";
  if (node.detached()) return "it is detached";
  if (node.admin == NodeAdmin::Draining)
    return "it will be detached when its connections are no longer in use";
  if (node.status == NodeStatus::Unknown && seen.text.view().empty()) return "not checked yet";
  return seen.text.view();
}

// The steps of next_view(), in the order in which it calls them.
struct ViewBuilder {
  const shmem::NodeView& old;
  const std::vector<shmem::Observation>& observations;
  const Incumbent& incumbent;
  RoleBasis basis;
  shmem::NodeView& view;

  const shmem::Observation& seen(int id) const {
    return observations.at(static_cast<std::size_t>(id));
  }

  std::vector<int> writable_nodes() const {
    std::vector<int> writable;
    for (int id = 0; id < view.count; ++id) {
      const shmem::Node& node = view.at(id);
      const bool is_barred = node.overtaken() || incumbent.withheld.contains(id);
      if (node.usable() && node.role == NodeRole::Primary && !is_barred) writable.push_back(id);
    }
    return writable;
  }

  // Everything that does not depend on the other nodes.
  void fill_row(int id, const config::BackendConfig& backend) const {
    const shmem::Node before = previous_row(old, id, backend);
    shmem::Node& node = view.at(id);
    node.hostname.assign(backend.hostname);
    node.port = static_cast<std::int32_t>(backend.port);
    node.weight = backend.weight;
    node.application_name.assign(backend.application_name);
    node.always_primary = backend.always_primary;
    node.allow_to_failover = backend.allow_to_failover;
    node.seen_connected = before.seen_connected;
    node.admin = before.admin;
    node.drain = before.drain;
    node.detached_by = before.detached_by;
    node.changed_at = before.changed_at;

    node.address = seen(id).address;
    if (basis != RoleBasis::Clients) node.endpoint = seen(id).endpoint();
    node.storage_stalled = seen(id).storage_stalled();
    // Its transactions cannot finish, so a change of the primary must not wait for them.
    const bool is_given_up = node.storage_stalled && node.fenced();
    node.status = is_given_up ? NodeStatus::Down : status_of(seen(id).belief);
    node.saturated = seen(id).saturated;
    const bool down = node.status == NodeStatus::Down;
    node.frozen = down && (seen(id).answer == shmem::Answer::Silent || node.storage_stalled);
    node.was_away = node.detached() && (before.was_away || down);
    node.reason.assign(reason_of(node, seen(id)));

    const bool role_reported = basis != RoleBasis::NodeOrder && seen(id).in_recovery >= 0;
    const bool is_standby = seen(id).in_recovery == 1;
    if (basis == RoleBasis::Clients)
      node.role_source = role_reported ? RoleSource::Client : RoleSource::Unreported;
    if (role_reported) {
      node.role = is_standby ? NodeRole::Standby : NodeRole::Primary;
    } else if (basis != RoleBasis::Clients && before.role_source == RoleSource::HealthCheck) {
      node.role = before.role;
    }
    if (before.overtaken() && !is_standby) node.exclusion = Exclusion::Overtaken;
  }

  // A primary outvotes two standbys, and the known primary outvotes another one.
  int votes_of(int id) const {
    if (view.at(id).role != NodeRole::Primary) return view.at(id).usable() ? 2 : 0;
    // After pg_upgrade, all standbys still have the old identifier.
    const bool is_settled = incumbent.may_be_upgraded || seen(id).system == incumbent.system;
    if (id == incumbent.node && is_settled) return 6 * shmem::kMaxNodes;
    // It was created again, as a container does that has lost its volume. The standbys have the
    // data.
    const bool has_other_data =
        incumbent.last_system != 0 && seen(id).system != incumbent.last_system;
    if (id == incumbent.node && has_other_data) return 1;
    return old.at(id).role == NodeRole::Primary ? 6 : 5;
  }

  // The nodes vote on the cluster's system identifier. The losers have no role in this cluster.
  void exclude_other_clusters() const {
    std::map<std::uint64_t, int> votes;
    int most = 0;
    for (int id = 0; id < view.count; ++id) {
      const shmem::Node& node = view.at(id);
      const bool may_vote = node.admin == NodeAdmin::Ready || node.fenced();
      if (seen(id).system == 0 || !may_vote) continue;
      most = std::max(most, votes[seen(id).system] += votes_of(id));
    }
    for (int id = 0; id < view.count; ++id) {
      shmem::Node& node = view.at(id);
      if (seen(id).system == 0 || votes[seen(id).system] == most || node.always_primary) continue;
      node.role = NodeRole::Unknown;
      node.saturated = false;
      node.exclusion = Exclusion::None;
      if (node.status == NodeStatus::Up) node.status = NodeStatus::Suspect;
      node.reason.assign(
          "it belongs to another cluster than the other nodes (its system identifier differs)");
    }
  }

  // The last primary, if its checks fail and there is no verdict yet; -1: there is none.
  int suspect_primary() const {
    for (int id = 0; id < view.count; ++id) {
      const shmem::Node& node = view.at(id);
      const bool suspect = node.status == NodeStatus::Suspect && node.admin == NodeAdmin::Ready;
      const bool may_write =
          basis != RoleBasis::HealthChecks || node.always_primary || node.role == NodeRole::Primary;
      if (suspect && may_write && old.at(id).holds_place) return id;
    }
    return -1;
  }

  int find_primary() const {
    for (int id = 0; id < view.count; ++id) {
      if (view.at(id).always_primary && view.at(id).usable()) return id;
    }
    const auto writable = basis == RoleBasis::NodeOrder ? std::vector<int>{} : writable_nodes();
    const std::vector<int> servers = without_aliases(writable, observations, incumbent.node);
    if (const int suspect = suspect_primary(); suspect >= 0) {
      const shmem::Observation& last = seen(suspect);
      const auto is_newer = [&](int id) { return seen(id).timeline > last.timeline; };
      const bool superseded = last.timeline != 0 && std::ranges::any_of(servers, is_newer);
      // It still answers on open connections, or may answer the other members.
      const bool may_work = last.saturated || (incumbent.shared && !last.gone);
      // Clients wait for a primary that is gone, and do not connect to it.
      if (may_work || !superseded) return last.gone ? -1 : suspect;
    }
    for (int id = 0; basis == RoleBasis::NodeOrder && id < view.count; ++id) {
      if (view.at(id).usable()) return id;
    }
    const int chosen = basis == RoleBasis::Clients
                           ? choose_by_client_roles(old, view, incumbent)
                           : choose_primary(view, servers, observations, incumbent);
    return writer_endpoint(chosen, writable, observations, incumbent);
  }

  // With RoleBasis::NodeOrder, all nodes but the primary get `others`.
  void assign_role(int id, NodeRole others) const {
    shmem::Node& node = view.at(id);
    const bool held = old.at(id).holds_place;
    const bool awaited = held && view.primary < 0 && node.status == NodeStatus::Suspect;
    node.holds_place = id == view.primary || awaited;
    if (basis == RoleBasis::NodeOrder) node.role = id == view.primary ? NodeRole::Primary : others;
    const bool is_assumed = node.holds_place && node.role_source == RoleSource::Unreported;
    if (node.always_primary || is_assumed) node.role = NodeRole::Primary;
    if (node.fenced() && view.primary < 0)
      node.reason.assign("it is fenced, and no other node has become the primary yet");
  }

  // A writable node that is not the primary gets no reads. `candidates` could be the primary.
  void exclude_second_primary(int id, const std::vector<int>& candidates) const {
    shmem::Node& node = view.at(id);
    const bool writable = node.role == NodeRole::Primary && node.status == NodeStatus::Up;
    if (basis == RoleBasis::NodeOrder || !writable || id == view.primary) return;
    if (view.primary >= 0) {
      const shmem::Observation& primary = seen(view.primary);
      if (node.usable() && is_same_server(seen(id), primary)) {
        node.exclusion = Exclusion::None;
        return node.reason.assign("its address leads to the same server as the primary; it "
                                  "gets reads when the address leads to a standby");
      }
      const bool comparable = seen(id).timeline != 0 && seen(id).system == primary.system;
      if (comparable && seen(id).timeline < primary.timeline) node.exclusion = Exclusion::Overtaken;
    }
    node.status = NodeStatus::Suspect;
    node.saturated = false; // its connections are closed
    node.reason.assign(why_not_primary(id, candidates));
    node.needs_force = view.primary < 0 && (node.overtaken() || incumbent.withheld.contains(id));
  }

  std::string why_not_primary(int id, const std::vector<int>& candidates) const {
    const shmem::Node& node = view.at(id);
    const auto timeline = [&](int of) { return seen(of).timeline; };
    if (view.primary >= 0 && view.at(view.primary).always_primary &&
        seen(view.primary).is_known_standby())
      return "it is writable, but a standby has the flag ALWAYS_PRIMARY: remove that flag";
    if (view.primary >= 0 && node.fenced() && timeline(id) < timeline(view.primary) &&
        seen(id).replication.is_closed_for(seen(view.primary).replication))
      return "it is the old primary, and is read-only: run \"pgweir rejoin\" on its machine";
    // The target of a switchover is writable a moment early, and is not fenced.
    if (view.primary >= 0 && node.fenced() && timeline(id) >= std::max(timeline(view.primary), 1U))
      return fmt::format("it is writable, but another node is the primary and may have commits "
                         "that it lacks: rebuild it, or choose it with PROMOTE NODE {} FORCE",
                         id);
    if (view.primary >= 0 && node.fenced())
      return "it is writable, but another node is the primary: run \"pgweir rejoin\" on its machine";
    if (view.primary >= 0) return "it is writable, but another node is the primary";
    if (node.fenced() && incumbent.awaits_checks) return std::string(kAwaitsChecksReason);
    if (node.overtaken()) return overtaken_reason(id);
    if (node.fenced())
      return fmt::format("it is fenced, and no other node has become the primary yet: run "
                         "PROMOTE NODE {} to use it again",
                         id);
    if (node.admin != NodeAdmin::Ready) return "it is detached, and no other node is the primary";
    if (!incumbent.awaits_checks && incumbent.withheld.contains(id))
      return incumbent.withheld.at(id);
    if (incumbent.awaits_checks || candidates.size() < 2) return std::string(kAwaitsChecksReason);
    if (std::ranges::count(candidates, timeline(id), timeline) > 1)
      return "it is writable, and so is another node on the same "
             "timeline: writes are blocked until one of them is detached";
    return "it is writable, and so is another node; each may have commits that the "
           "other lacks: writes are blocked until one of them is detached";
  }
};

} // namespace

bool is_about(const shmem::Observation& seen, std::string_view host, std::int64_t port) {
  return seen.hostname.view() == host && seen.port == port;
}

shmem::NodeView next_view(const shmem::NodeView& old,
                          const std::vector<config::BackendConfig>& backends, Clustering clustering,
                          bool has_check_user, const std::vector<shmem::Observation>& observations,
                          std::int64_t now, const Incumbent& incumbent) {
  std::vector<shmem::Observation> seen(backends.size());
  for (std::size_t id = 0; id < std::min(seen.size(), observations.size()); ++id) {
    if (is_about(observations[id], backends[id].hostname, backends[id].port))
      seen[id] = observations[id];
  }
  const bool streaming = clustering == Clustering::Streaming;
  RoleBasis basis = streaming && has_check_user ? RoleBasis::HealthChecks : RoleBasis::NodeOrder;
  if (streaming && needs_client_roles(old, seen, has_check_user, incumbent)) {
    basis = RoleBasis::Clients;
    for (shmem::Observation& one : seen) {
      one.in_recovery = one.reported_in_recovery;
      one.started_at = one.reported_started_at;
    }
  }

  shmem::NodeView view;
  view.count = static_cast<std::int32_t>(std::min<std::size_t>(backends.size(), shmem::kMaxNodes));
  view.held = old.held;
  view.successor = old.successor;
  const ViewBuilder steps{old, seen, incumbent, basis, view};
  for (int id = 0; id < view.count; ++id) {
    const config::BackendConfig& backend = backends[static_cast<std::size_t>(id)];
    if (backend.port != 0) steps.fill_row(id, backend);
  }
  if (basis != RoleBasis::NodeOrder) steps.exclude_other_clusters();
  view.primary = steps.find_primary();
  if (basis == RoleBasis::Clients) mark_replaced_primary(view, seen, incumbent);
  const auto state = [](const shmem::Node& n) { return std::tuple(n.status, n.role, n.admin); };
  const NodeRole others = clustering == Clustering::Logical ? NodeRole::Standby : NodeRole::Unknown;
  const std::vector<int> candidates = steps.writable_nodes();
  for (int id = 0; id < view.count; ++id) {
    if (view.at(id).status == NodeStatus::Unused) continue;
    steps.assign_role(id, others);
    steps.exclude_second_primary(id, candidates);
    if (state(old.at(id)) != state(view.at(id))) view.at(id).changed_at = now;
  }
  return view;
}

} // namespace weir::cluster

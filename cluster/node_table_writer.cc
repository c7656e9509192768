#include "cluster/node_table_writer.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <map>
#include <memory>
#include <utility>

#include "cluster/client_roles.h"
#include "common/base/clock.h"
#include "common/base/log.h"

namespace weir::cluster {
namespace {

// How long the first checks may delay a primary that could be a rival of the real one.
constexpr std::chrono::seconds kFirstChecks{5};

// Two rows say the same but for the time of their change.
bool same(const shmem::Node& a, const shmem::Node& b) {
  return a.hostname.view() == b.hostname.view() && a.address.view() == b.address.view() &&
         a.reason.view() == b.reason.view() &&
         a.application_name.view() == b.application_name.view() && a.port == b.port &&
         a.weight == b.weight && a.status == b.status && a.admin == b.admin && a.role == b.role &&
         a.role_source == b.role_source && a.always_primary == b.always_primary &&
         a.allow_to_failover == b.allow_to_failover && a.seen_connected == b.seen_connected &&
         a.frozen == b.frozen && a.saturated == b.saturated && a.was_away == b.was_away &&
         a.holds_place == b.holds_place && a.exclusion == b.exclusion &&
         a.first_xid == b.first_xid && a.detached_by.view() == b.detached_by.view();
}

shmem::NodeStatus status_of(shmem::Belief belief) {
  switch (belief) {
  case shmem::Belief::Unknown: return shmem::NodeStatus::Unknown;
  case shmem::Belief::Up: return shmem::NodeStatus::Up;
  case shmem::Belief::Doubtful: return shmem::NodeStatus::Suspect;
  case shmem::Belief::Down: return shmem::NodeStatus::Down;
  }
  return shmem::NodeStatus::Unknown;
}

// SEEN, if it is about the server that is configured now.
shmem::Observation of_this(const config::BackendConfig& backend, const shmem::Observation& seen) {
  return seen.hostname.view() == backend.hostname && seen.port == backend.port
             ? seen
             : shmem::Observation{};
}

bool is_about(const shmem::Observation& seen, const shmem::Node& node) {
  return seen.hostname.view() == node.hostname.view() && seen.port == node.port;
}

// What was known of the server that has the number ID now: it may have had another one. Of a new
// one nothing is.
shmem::Node known_as(const shmem::NodeView& old, int id, const config::BackendConfig& backend) {
  const auto is_it = [&backend](const shmem::Node& node) {
    return node.status != shmem::NodeStatus::Unused && node.hostname.view() == backend.hostname &&
           node.port == backend.port;
  };
  if (id < old.count && is_it(old.nodes[static_cast<std::size_t>(id)]))
    return old.nodes[static_cast<std::size_t>(id)];
  const auto* const end = old.nodes.begin() + old.count;
  const auto* const it = std::find_if(old.nodes.begin(), end, is_it);
  return it != end ? *it : shmem::Node{};
}

// Who keeps the place of the primary while it is in doubt; -1: nobody.
int doubtful_holder(const shmem::NodeView& old, const shmem::NodeView& view, bool by_place) {
  for (int id = 0; id < std::min(view.count, old.count); ++id) {
    const shmem::Node& node = view.nodes[static_cast<std::size_t>(id)];
    const bool in_doubt =
        node.status == shmem::NodeStatus::Suspect && node.admin == shmem::NodeAdmin::Ready;
    const bool may_write = by_place || node.always_primary || node.role == shmem::NodeRole::Primary;
    if (in_doubt && may_write && old.nodes[static_cast<std::size_t>(id)].holds_place) return id;
  }
  return -1;
}

std::vector<int> writable_in(const shmem::NodeView& view) {
  std::vector<int> writable;
  for (int id = 0; id < view.count; ++id) {
    const shmem::Node& node = view.nodes[static_cast<std::size_t>(id)];
    if (node.usable() && node.role == shmem::NodeRole::Primary && !node.overtaken())
      writable.push_back(id);
  }
  return writable;
}

int find_primary(const shmem::NodeView& old, const shmem::NodeView& view, bool by_place,
                 const std::vector<shmem::Observation>& observations, const Incumbent& incumbent) {
  const auto node = [&](int id) -> const shmem::Node& {
    return view.nodes[static_cast<std::size_t>(id)];
  };
  const auto seen = [&](int id) -> const shmem::Observation& {
    return observations[static_cast<std::size_t>(id)];
  };
  for (int id = 0; id < view.count; ++id) {
    if (node(id).always_primary && node(id).usable()) return id;
  }
  const bool by_clients = shmem::has_client_roles(view);
  const std::vector<int> writable =
      by_place ? std::vector<int>{}
               : without_aliases(writable_in(view), observations, incumbent.node);
  if (const int holder = doubtful_holder(old, view, by_place || by_clients); holder >= 0) {
    const auto overtakes = [&](int id) {
      return seen(holder).timeline != 0 && seen(id).timeline > seen(holder).timeline;
    };
    // It still answers on open connections, or may answer the other members.
    const bool may_work = seen(holder).saturated || (incumbent.shared && !seen(holder).gone);
    // what is gone is waited for, and not talked to
    if (may_work || std::none_of(writable.begin(), writable.end(), overtakes))
      return seen(holder).gone ? -1 : holder;
  }
  for (int id = 0; by_place && id < view.count; ++id) {
    if (node(id).usable()) return id;
  }
  const int chosen = by_clients ? choose_by_client_roles(old, view, incumbent)
                                : choose_primary(view, writable, observations, incumbent);
  return writer_endpoint(chosen, writable_in(view), observations, incumbent);
}

// Servers of another cluster have no role in this one. Which one is meant: a primary counts for
// more than two standbys, and the known one for more than another.
void shut_out_strangers(const shmem::NodeView& old, shmem::NodeView& view,
                        const std::vector<shmem::Observation>& observations) {
  const auto count = static_cast<std::size_t>(view.count);
  std::map<std::uint64_t, int> weights;
  int most = 0;
  for (std::size_t id = 0; id < count; ++id) {
    const shmem::Node& node = view.nodes[id];
    if (observations[id].system == 0 || (node.admin != shmem::NodeAdmin::Ready && !node.fenced()))
      continue;
    const int as_primary = old.nodes[id].role == shmem::NodeRole::Primary ? 6 : 5;
    most = std::max(most, weights[observations[id].system] += node.role == shmem::NodeRole::Primary
                                                                  ? as_primary
                                                              : node.usable() ? 2
                                                                              : 0);
  }
  for (std::size_t id = 0; id < count; ++id) {
    shmem::Node& node = view.nodes[id];
    if (observations[id].system == 0 || weights[observations[id].system] == most ||
        node.always_primary)
      continue;
    node.role = shmem::NodeRole::Unknown;
    node.saturated = false;
    node.exclusion = shmem::Exclusion::None;
    if (node.status == shmem::NodeStatus::Up) node.status = shmem::NodeStatus::Suspect;
    node.reason.assign(
        "it belongs to another cluster than the other nodes (its system identifier differs)");
  }
}

// What is said of a node that is not used, or not as others are.
std::string_view reason_of(const shmem::Node& node, const shmem::Observation& seen) {
  if (node.fenced()) return "it is fenced, and is used again when it streams from the primary";
  if (node.detached()) return "it is detached";
  if (node.admin == shmem::NodeAdmin::Draining)
    return "it will be detached when nobody uses it any more";
  if (node.status == shmem::NodeStatus::Unknown && seen.text.view().empty())
    return "not checked yet";
  return seen.text.view();
}

// The reason of a writable node that is not the primary. `contested` are the nodes that could be.
std::string_view why_not_primary(const shmem::NodeView& view, int id,
                                 const std::vector<shmem::Observation>& observations,
                                 const std::vector<int>& contested, const Incumbent& incumbent) {
  const shmem::Node& node = view.nodes[static_cast<std::size_t>(id)];
  const auto timeline = [&](int of) { return observations[static_cast<std::size_t>(of)].timeline; };
  // The target of a switchover is writable a moment early, and is not fenced.
  if (view.primary >= 0 && node.fenced() && timeline(id) != 0 &&
      timeline(id) >= timeline(view.primary))
    return "it is writable, but another node is the primary and may have commits that it lacks: "
           "rebuild it, or choose it with pcp_promote_node";
  if (view.primary >= 0) return "it is writable, but another node is the primary";
  constexpr std::string_view kUndecided =
      "it is writable, but another node may be the primary: waiting for the health checks";
  if (node.fenced() && incumbent.awaits_checks) return kUndecided;
  if (node.overtaken())
    return "a newer primary was seen, and what was written there is missing here: attach it if it shall be the primary all the same";
  if (node.fenced())
    return "another node was to take its place as the primary, and none has yet: attach it if it shall go on";
  if (node.admin != shmem::NodeAdmin::Ready)
    return "it is detached, and no other node is the primary";
  if (incumbent.awaits_checks || contested.size() < 2) return kUndecided;
  if (std::ranges::count(contested, timeline(id), timeline) > 1)
    return "it is writable, and so is another that is as new: nothing is written until one of them is detached";
  return "it is writable, and so is another node; each may have commits that the other lacks: "
         "nothing is written until one of them is detached";
}

} // namespace

shmem::NodeView next_view(const shmem::NodeView& old,
                          const std::vector<config::BackendConfig>& backends, Clustering clustering,
                          bool roles_known, const std::vector<shmem::Observation>& seen_by_health,
                          std::int64_t now, const Incumbent& incumbent) {
  std::vector<shmem::Observation> observations(backends.size());
  for (std::size_t id = 0; id < std::min(observations.size(), seen_by_health.size()); ++id)
    observations[id] = of_this(backends[id], seen_by_health[id]);
  const bool by_clients = clustering == Clustering::Streaming &&
                          needs_client_roles(old, observations, roles_known, incumbent);
  shmem::NodeView view;
  view.count = static_cast<std::int32_t>(std::min<std::size_t>(backends.size(), shmem::kMaxNodes));
  view.held = old.held;
  for (int id = 0; id < view.count; ++id) {
    const auto index = static_cast<std::size_t>(id);
    const config::BackendConfig& backend = backends[index];
    shmem::Node& node = view.nodes[index];
    if (backend.port == 0) continue; // stays Unused
    const shmem::Node before = known_as(old, id, backend);
    shmem::Observation& seen = observations[index];
    if (by_clients) {
      seen.in_recovery = seen.reported_in_recovery;
      seen.started_at = seen.reported_started_at;
      node.role_source =
          seen.in_recovery >= 0 ? shmem::RoleSource::Client : shmem::RoleSource::Unreported;
    }
    node.hostname.assign(backend.hostname);
    node.port = static_cast<std::int32_t>(backend.port);
    node.weight = backend.weight;
    node.application_name.assign(backend.application_name);
    node.always_primary = backend.always_primary;
    node.allow_to_failover = backend.allow_to_failover;
    node.address.assign(seen.address.view());
    node.seen_connected = before.seen_connected;
    node.admin = before.admin;
    node.drain = before.drain;
    node.detached_by = before.detached_by;
    node.status = status_of(seen.belief);
    node.saturated = seen.saturated;
    const bool down = node.status == shmem::NodeStatus::Down;
    node.frozen = down && seen.answer == shmem::Answer::Silent;
    node.was_away = node.detached() && (before.was_away || down);
    node.reason.assign(reason_of(node, seen));
    const bool known =
        clustering == Clustering::Streaming && (roles_known || by_clients) && seen.in_recovery >= 0;
    if (known) {
      node.role = seen.in_recovery == 1 ? shmem::NodeRole::Standby : shmem::NodeRole::Primary;
    } else if (!by_clients && before.role_source == shmem::RoleSource::HealthCheck) {
      node.role = before.role;
    }
    if (before.overtaken() && seen.in_recovery != 1) node.exclusion = shmem::Exclusion::Overtaken;
    node.changed_at = before.changed_at;
  }
  const bool by_place = clustering != Clustering::Streaming || (!roles_known && !by_clients);
  if (!by_place) shut_out_strangers(old, view, observations);
  view.primary = find_primary(old, view, by_place, observations, incumbent);
  if (by_clients) mark_replaced_primary(view, observations, incumbent);
  const std::vector<int> contested = writable_in(view);
  for (int id = 0; id < view.count; ++id) {
    const auto index = static_cast<std::size_t>(id);
    shmem::Node& node = view.nodes[index];
    if (node.status == shmem::NodeStatus::Unused) continue;
    const shmem::Node before = id < old.count ? old.nodes[index] : shmem::Node{};
    const bool waited_for =
        view.primary < 0 && before.holds_place && node.status == shmem::NodeStatus::Suspect;
    node.holds_place = id == view.primary || waited_for;
    if (node.holds_place)
      node.first_xid = before.holds_place ? before.first_xid : observations[index].next_xid;
    if (by_place)
      node.role = id == view.primary
                      ? shmem::NodeRole::Primary
                      : (clustering == Clustering::Logical ? shmem::NodeRole::Standby
                                                           : shmem::NodeRole::Unknown);
    const bool is_assumed = node.holds_place && node.role_source == shmem::RoleSource::Unreported;
    if (node.always_primary || is_assumed) node.role = shmem::NodeRole::Primary;
    if (node.fenced() && view.primary < 0)
      node.reason.assign("another node was to take its place as the primary, and none has yet");
    const bool is_alias =
        !by_place && view.primary >= 0 && id != view.primary && node.usable() &&
        node.role == shmem::NodeRole::Primary &&
        is_same_server(observations[index], observations[static_cast<std::size_t>(view.primary)]);
    if (is_alias) {
      node.exclusion = shmem::Exclusion::None;
      node.reason.assign(
          "it leads to the same server as the primary, and gets reads when it leads to a standby");
    }
    // A second writable server is no standby and gets no reads.
    if (!is_alias && !by_place && node.role == shmem::NodeRole::Primary && id != view.primary &&
        node.status == shmem::NodeStatus::Up) {
      const std::uint32_t newest =
          view.primary >= 0 ? observations[static_cast<std::size_t>(view.primary)].timeline : 0;
      if (observations[index].timeline != 0 && newest != 0 &&
          observations[index].system ==
              observations[static_cast<std::size_t>(view.primary)].system &&
          observations[index].timeline < newest)
        node.exclusion = shmem::Exclusion::Overtaken;
      node.status = shmem::NodeStatus::Suspect;
      node.saturated = false; // nobody is served there
      node.reason.assign(why_not_primary(view, id, observations, contested, incumbent));
    }
    if (before.status != node.status || before.role != node.role || before.admin != node.admin)
      node.changed_at = now;
  }
  return view;
}

bool NodeTableWriter::update(const config::Config& config) {
  std::vector<shmem::Observation> observations(config.backends.size());
  for (std::size_t id = 0; id < config.backends.size() && id < shmem::kMaxNodes; ++id) {
    mapping_.observations().read(static_cast<int>(id), observations[id]);
    observations[id] = of_this(config.backends[id], observations[id]);
    if (agreed_) observations[id] = as_agreed(observations[id], (*agreed_)[id].down);
  }
  const Clustering clustering = config.backend_clustering_mode == "raw" ? Clustering::Raw
                                : config.backend_clustering_mode == "logical_replication"
                                    ? Clustering::Logical
                                    : Clustering::Streaming;
  const bool roles_known = !config.sr_check_user.empty() || !config.health_check_user.empty();
  if (clustering == Clustering::Streaming) mark_overtaken(observations);
  update_incumbent(config, observations);
  auto next = std::make_unique<shmem::NodeView>(next_view(view_, config.backends, clustering,
                                                          roles_known, observations,
                                                          epoch_seconds(wall_now()), incumbent_));
  if (clustering == Clustering::Streaming && roles_known && !shmem::has_client_roles(*next))
    progress_.apply(*next, observations, incumbent_.awaits_checks);
  if (next->primary >= 0 && !incumbent_.awaits_checks) {
    const auto primary = static_cast<std::size_t>(next->primary);
    incumbent_server_ = server_name(next->nodes.at(primary));
    if (first_server_.empty()) first_server_ = incumbent_server_;
    incumbent_.started_at = observations.at(primary).started_at;
    incumbent_.watched = true;
    incumbent_.was_writable |= observations.at(primary).reported_in_recovery == 0;
  }
  if (next->primary >= 0 && config.primary_weight >= 0)
    next->at(next->primary).weight = config.primary_weight;
  for (const auto& [id, note] : notes_) {
    shmem::Node& node = next->nodes.at(static_cast<std::size_t>(id));
    if (id < next->count && node.detached()) node.reason.assign(note);
  }
  bool changed = std::exchange(admin_changed_, false) || next->count != view_.count ||
                 next->primary != view_.primary;
  for (int id = 0; id < next->count && !changed; ++id) {
    changed =
        !same(next->nodes[static_cast<std::size_t>(id)], view_.nodes[static_cast<std::size_t>(id)]);
  }
  if (!changed) return false;
  const auto old = std::make_unique<shmem::NodeView>(view_);
  view_ = *next;
  mapping_.node_table().publish(view_);
  log_changes(*old);
  return true;
}

std::vector<shmem::Observation> NodeTableWriter::observations() const {
  std::vector<shmem::Observation> seen(static_cast<std::size_t>(view_.count));
  for (std::size_t id = 0; id < seen.size(); ++id) {
    mapping_.observations().read(static_cast<int>(id), seen[id]);
    // of another server, before a reload
    if (!is_about(seen[id], view_.nodes.at(id))) seen[id] = {};
  }
  return seen;
}

void NodeTableWriter::update_incumbent(const config::Config& config,
                                       const std::vector<shmem::Observation>& observations) {
  bool unchecked = false;
  incumbent_.node = incumbent_.first = -1;
  for (std::size_t id = 0; id < observations.size(); ++id) {
    const config::BackendConfig& backend = config.backends[id];
    if (backend.port == 0) continue;
    unchecked = unchecked || observations[id].belief == shmem::Belief::Unknown;
    const std::string server = fmt::format("{}:{}", backend.hostname, backend.port);
    if (server == incumbent_server_) incumbent_.node = static_cast<int>(id);
    if (server == first_server_) incumbent_.first = static_cast<int>(id);
  }
  incumbent_.shared = config.use_watchdog;
  if (!unchecked || monotonic_now() - created_at_ >= kFirstChecks) incumbent_.awaits_checks = false;
}

void NodeTableWriter::mark_overtaken(const std::vector<shmem::Observation>& observations) {
  const bool starting = heeds_standbys_ && !all_checked(view_);
  heeds_standbys_ = starting;
  const auto count = std::min(observations.size(), static_cast<std::size_t>(view_.count));
  const auto is_known = [&](std::size_t id) {
    const shmem::Observation& seen = observations[id];
    return seen.belief == shmem::Belief::Up && seen.timeline != 0 && seen.system != 0 &&
           is_about(seen, view_.nodes[id]);
  };
  for (std::size_t id = 0; id < count; ++id) {
    const shmem::Observation& seen = observations[id];
    const bool leads = static_cast<int>(id) == view_.primary;
    const bool witness =
        starting && seen.in_recovery == 1 && view_.nodes[id].admin == shmem::NodeAdmin::Ready;
    if (!is_known(id) || !(leads || witness)) continue;
    if (seen.system == newest_.system ? seen.timeline > newest_.number
                                      : leads || newest_.system == 0)
      newest_ = {seen.system, seen.timeline};
  }
  for (std::size_t id = 0; id < count; ++id) {
    const shmem::Observation& seen = observations[id];
    if (is_known(id) && seen.in_recovery == 0 && seen.system == newest_.system &&
        seen.timeline < newest_.number && !view_.nodes[id].overtaken())
      overtaken(static_cast<int>(id));
  }
}

void NodeTableWriter::log_changes(const shmem::NodeView& old) const {
  if (view_.primary < 0 && old.primary < 0 && all_checked(view_) && !all_checked(old))
    log::warning("there is no primary");
  if (view_.primary != old.primary) {
    if (view_.primary >= 0) {
      log::info("node {} is the primary", view_.primary);
    } else if (old.count > 0) {
      log::warning("there is no primary now");
    }
  }
  for (int id = 0; id < view_.count; ++id) {
    const shmem::Node& now = view_.nodes[static_cast<std::size_t>(id)];
    const shmem::Node before =
        id < old.count ? old.nodes[static_cast<std::size_t>(id)] : shmem::Node{};
    if (now.status == shmem::NodeStatus::Unused || now.status == shmem::NodeStatus::Unknown)
      continue;
    // One line for each change of what is believed. While it stays in doubt or down, new evidence
    // is no news.
    const bool stays_up =
        before.status == shmem::NodeStatus::Up && now.status == shmem::NodeStatus::Up;
    if (before.status == now.status && !(stays_up && now.admin == shmem::NodeAdmin::Ready &&
                                         before.reason.view() != now.reason.view()))
      continue;
    const log::Level level = now.status == shmem::NodeStatus::Up && now.reason.view().empty()
                                 ? log::Level::Log
                                 : log::Level::Warning;
    log::print(level, {.client = {}, .database = {}, .user = {}, .application = {}, .node = id},
               "node {} ({}:{}) is {} now{}{}", id, now.hostname.view(), now.port,
               enum_name(now.status), now.reason.view().empty() ? "" : ": ", now.reason.view());
  }
}

void NodeTableWriter::set_admin(int node, shmem::NodeAdmin admin, std::string_view by) {
  if (node < 0 || node >= view_.count) return;
  shmem::Node& it = view_.nodes[static_cast<std::size_t>(node)];
  const bool readmits = it.overtaken() && admin == shmem::NodeAdmin::Ready && !by.empty();
  if (readmits) newest_ = {};
  // what was overtaken can be detached by an operator too: then it stays so
  if (it.admin == admin && !readmits) return;
  it.admin = admin;
  if (readmits) it.exclusion = shmem::Exclusion::None;
  if (admin == shmem::NodeAdmin::Ready) notes_.erase(node);
  if (admin == shmem::NodeAdmin::Ready)
    it.detached_by.assign({});
  else if (!by.empty())
    it.detached_by.assign(by);
  it.changed_at = epoch_seconds(wall_now());
  admin_changed_ = true;
  const char* what = admin == shmem::NodeAdmin::Ready      ? "attached"
                     : admin == shmem::NodeAdmin::Draining ? "draining: it gets nothing new"
                                                           : "detached";
  log::info("node {} ({}:{}) is {} now{}{}", node, it.hostname.view(), it.port, what,
            by.empty() ? "" : ", as asked by ", by);
}

void NodeTableWriter::set_drain(int node, shmem::Drain drain) {
  if (view_.has(node) && std::exchange(view_.at(node).drain, drain) != drain) admin_changed_ = true;
}

void NodeTableWriter::hold(bool held) {
  admin_changed_ = admin_changed_ || view_.held != held;
  view_.held = held;
}

void NodeTableWriter::fence(int node, std::string_view by) {
  if (node < 0 || node >= view_.count || view_.nodes[static_cast<std::size_t>(node)].detached())
    return;
  set_admin(node, shmem::NodeAdmin::Fenced, by);
}

void NodeTableWriter::overtaken(int node) {
  if (node < 0 || node >= view_.count) return;
  view_.at(node).exclusion = shmem::Exclusion::Overtaken;
  admin_changed_ = true;
}

void NodeTableWriter::release(int node) {
  if (node >= 0 && node < view_.count && view_.nodes[static_cast<std::size_t>(node)].fenced())
    set_admin(node, shmem::NodeAdmin::Ready, {});
}

void NodeTableWriter::remember(const LastPrimary& primary) {
  newest_ = {primary.system, primary.timeline};
  incumbent_server_ = primary.server;
  incumbent_.started_at = primary.started_at;
}

void NodeTableWriter::set_note(int node, std::string note) {
  notes_.erase(node);
  if (!note.empty()) notes_.emplace(node, std::move(note));
}

bool NodeTableWriter::any_serves() const {
  return std::any_of(view_.nodes.begin(), view_.nodes.begin() + view_.count,
                     [](const shmem::Node& node) { return node.keeps_connections(); });
}

void NodeTableWriter::seen(int node) {
  if (node < 0 || node >= view_.count || view_.nodes[static_cast<std::size_t>(node)].seen_connected)
    return;
  view_.nodes[static_cast<std::size_t>(node)].seen_connected = true;
  mapping_.node_table().publish(view_);
}

} // namespace weir::cluster

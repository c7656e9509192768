#include "cluster/nodes/node_table_writer.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

#include "cluster/discovery/discovery_plan.h"
#include "cluster/nodes/next_view.h"
#include "common/base/ascii.h"
#include "common/base/log.h"
#include "common/base/server_defaults.h"
#include "common/config/modes.h"

namespace weir::cluster {
namespace {

// How long the first checks may delay a primary that could be a rival of the real one.
constexpr std::chrono::seconds kFirstChecks{5};

// Compares everything but the times of the last change.
bool is_same_table(const shmem::NodeView& a, const shmem::NodeView& b) {
  const auto row = [](const shmem::Node& n) {
    return std::tie(n.hostname.chars, n.address.chars, n.reason.chars, n.application_name.chars,
                    n.detached_by.chars, n.port, n.weight, n.status, n.admin, n.exclusion, n.role,
                    n.role_source, n.always_primary, n.allow_to_failover, n.holds_place,
                    n.saturated, n.was_away, n.frozen, n.seen_connected, n.in_transition,
                    n.storage_stalled, n.replay_blocked, n.defaults_differ, n.needs_force,
                    n.in_other_site, n.no_load_balance, n.endpoint);
  };
  return a.count == b.count && a.primary == b.primary &&
         std::ranges::equal(a.nodes, b.nodes, {}, row, row);
}

// Continues the two fields that describe a primary's absence.
void follow_outage(shmem::NodeView& view, const shmem::NodeView& old) {
  view.abandons_anchors = old.abandons_anchors && !primary_takes_new_work(view);
  if (view.has(view.primary)) {
    const shmem::Node& primary = view.at(view.primary);
    const bool is_drained = primary.drain.active() && primary.drain.idle;
    if (primary.keeps_connections() && !is_drained) return;
  }
  view.primary_lost_at_ms = old.primary_lost_at_ms != 0 ? old.primary_lost_at_ms
                                                        : monotonic_milliseconds(monotonic_now());
}

void mark_blocked_standbys(shmem::NodeView& view, const std::vector<shmem::Observation>& seen) {
  for (int id = 0; id < view.count; ++id) {
    shmem::Node& node = view.at(id);
    const shmem::BlockedReplay& replay = seen.at(static_cast<std::size_t>(id)).blocked_replay;
    node.replay_blocked = replay.active && node.usable() && node.role == shmem::NodeRole::Standby;
    if (node.replay_blocked)
      node.reason.assign(
          fmt::format("it gets no new reads while its replay waits for {}", replay.cause()));
  }
}

// While either server's defaults are unknown, the last comparison stands.
void mark_other_defaults(shmem::NodeView& view, const shmem::NodeView& old,
                         const std::vector<shmem::Observation>& seen) {
  const auto defaults_of = [&](int id) {
    return view.has(id) ? seen.at(static_cast<std::size_t>(id)).replication.defaults.view() : "";
  };
  for (int id = 0; id < view.count; ++id) {
    shmem::Node& node = view.at(id);
    const bool is_known = !defaults_of(id).empty() && !defaults_of(view.primary).empty();
    const auto names = different_defaults(defaults_of(id), defaults_of(view.primary));
    const bool differs = is_known ? !names.empty() : old.has(id) && old.at(id).defaults_differ;
    node.defaults_differ = differs && id != view.primary;
    if (node.defaults_differ && node.usable())
      node.reason.assign(
          fmt::format("it gets no reads while its settings differ from the primary's{}{}",
                      is_known ? ": " : "", fmt::join(names, ", ")));
  }
}

// Patroni ignores the tag of its leader.
void mark_tagged_standbys(shmem::NodeView& view, const std::set<int>& tagged) {
  for (const int id : tagged) {
    if (!view.has(id) || id == view.primary) continue;
    shmem::Node& node = view.at(id);
    node.no_load_balance = true;
    node.weight = 0;
    if (node.usable() && node.reason.view().empty())
      node.reason.assign("it gets no reads, because it has Patroni's tag noloadbalance");
  }
}

// The checks see the servers one after the other, so a change briefly shows two primaries, and
// standbys on the wrong timeline. Those nodes stay out of service, but are not reported as faulty.
constexpr std::chrono::seconds kTransition{3};

void explain_transition(shmem::NodeView& view, const std::vector<shmem::Observation>& seen) {
  for (int id = 0; id < view.count; ++id) {
    shmem::Node& node = view.at(id);
    const bool answers = seen.at(static_cast<std::size_t>(id)).belief == shmem::Belief::Up;
    const bool is_other_primary =
        node.role == shmem::NodeRole::Primary && node.status == shmem::NodeStatus::Suspect;
    // A failed primary that returns is really a second one.
    node.in_transition = answers && !node.was_away && (is_other_primary || node.stranded());
    if (node.in_transition) node.reason.assign("the primary is changing");
  }
}

// Completes "node N is". A fenced node is called so, whether its server answers or not.
std::string state_text(const shmem::Node& node) {
  constexpr std::string_view kSubject = "it is ";
  const std::string_view reason = node.reason.view();
  if (reason.starts_with("it is fenced")) return std::string(reason.substr(kSubject.size()));
  const std::string state = node.fenced() ? "fenced" : lower(enum_name(node.status));
  return reason.empty() ? state : fmt::format("{}: {}", state, reason);
}

// In a normal start, the primary may answer before the other nodes. It waits for their checks.
void explain_first_checks(shmem::NodeView& view, const std::vector<shmem::Observation>& seen) {
  for (int id = 0; id < view.count && view.primary < 0; ++id) {
    shmem::Node& node = view.at(id);
    const bool answers = seen[static_cast<std::size_t>(id)].belief == shmem::Belief::Up;
    const bool is_eligible = node.admin == shmem::NodeAdmin::Ready && !node.overtaken();
    node.in_transition |= answers && is_eligible && node.role == shmem::NodeRole::Primary &&
                          node.status == shmem::NodeStatus::Suspect;
  }
}

} // namespace

bool NodeTableWriter::update(const config::Config& config) {
  std::vector<shmem::Observation> seen(config.backends.size());
  for (std::size_t id = 0; id < seen.size() && id < shmem::kMaxNodes; ++id) {
    mapping_.observations().read(static_cast<int>(id), seen[id]);
    if (!is_about(seen[id], config.backends[id].hostname, config.backends[id].port)) seen[id] = {};
    if (config.backends[id].discovered) seen[id] = screen_discovered(seen[id], expected_system_);
    if (agreed_) seen[id] = as_agreed(seen[id], (*agreed_)[id].down);
  }
  const Clustering clustering = config::modes_of(config).clustering;
  const bool has_user = !config.sr_check_user.empty() || !config.health_check_user.empty();
  if (clustering == Clustering::Streaming) mark_overtaken(seen);
  update_incumbent(config, seen);
  if (clustering == Clustering::Streaming) screen_new_primaries(seen);
  auto next = std::make_unique<shmem::NodeView>(next_view(
      view_, config.backends, clustering, has_user, seen, epoch_seconds(wall_now()), incumbent_));
  if (clustering == Clustering::Streaming && has_user && !shmem::has_client_roles(*next))
    progress_.apply(*next, seen, incumbent_.awaits_checks);
  if (clustering == Clustering::Streaming && config.avoid_blocked_standbys)
    mark_blocked_standbys(*next, seen);
  if (clustering == Clustering::Streaming) mark_other_defaults(*next, view_, seen);
  mark_tagged_standbys(*next, patroni_.no_load_balance);
  for (int id = 0; id < next->count && !config.site.empty(); ++id)
    next->at(id).in_other_site = config.backends[static_cast<std::size_t>(id)].site != config.site;
  if (next->primary >= 0) {
    shmem::Node& primary = next->at(next->primary);
    if (config.primary_weight >= 0) primary.weight = config.primary_weight;
    note_primary(primary, seen.at(static_cast<std::size_t>(next->primary)));
    if (!incumbent_.awaits_checks) gate_.on_primary(next->primary, *next, seen);
  }
  follow_outage(*next, view_);
  // On the other members, a switchover begins with the fencing of a working primary.
  const bool is_deposed = view_.has(view_.primary) && view_.at(view_.primary).fenced();
  if (view_.held || view_.successor.node >= 0 || is_deposed)
    transition_until_ = monotonic_now() + kTransition;
  if (monotonic_now() < transition_until_) explain_transition(*next, seen);
  if (incumbent_.awaits_checks || gate_.awaits_checks()) explain_first_checks(*next, seen);
  for (const auto& [id, note] : notes_) {
    if (next->has(id) && next->at(id).detached()) next->at(id).reason.assign(note);
  }
  if (!std::exchange(admin_changed_, false) && is_same_table(*next, view_)) return false;
  const auto old = std::make_unique<shmem::NodeView>(std::exchange(view_, *next));
  mapping_.node_table().publish(view_);
  log_changes(*old);
  return true;
}

void NodeTableWriter::screen_new_primaries(std::vector<shmem::Observation> seen) {
  // After a reload, the last table may have other servers than the observations.
  seen.resize(static_cast<std::size_t>(view_.count));
  for (std::size_t id = 0; id < seen.size(); ++id) {
    if (!is_about(seen[id], view_.nodes[id].hostname.view(), view_.nodes[id].port)) seen[id] = {};
  }
  incumbent_.last_system = gate_.required().timeline != 0 ? gate_.required().system : 0;
  incumbent_.withheld.clear();
  for (auto& [id, verdict] : gate_.screen(sight(seen), monotonic_milliseconds(monotonic_now()))) {
    // That verdict must last, because the server's position grows.
    if (verdict.fitness == Fitness::LacksWal) overtaken(id);
    incumbent_.withheld[id] = std::move(verdict.reason);
  }
  incumbent_.withheld.merge(withheld_by_patroni(patroni_, view_, seen));
}

void NodeTableWriter::note_primary(const shmem::Node& primary, const shmem::Observation& seen) {
  if (incumbent_.awaits_checks) return;
  incumbent_server_ = server_name(primary);
  if (first_server_.empty()) first_server_ = incumbent_server_;
  incumbent_.started_at = seen.started_at;
  incumbent_.watched = true;
  if (primary.usable() && std::exchange(incumbent_.may_be_upgraded, false))
    incumbent_.system = seen.system;
  incumbent_.was_writable |= seen.reported_in_recovery == 0;
}

std::vector<shmem::Observation> NodeTableWriter::observations() const {
  std::vector<shmem::Observation> seen(static_cast<std::size_t>(view_.count));
  for (std::size_t id = 0; id < seen.size(); ++id) {
    mapping_.observations().read(static_cast<int>(id), seen[id]);
    if (!is_about(seen[id], view_.nodes[id].hostname.view(), view_.nodes[id].port)) seen[id] = {};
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
  heeds_standbys_ = heeds_standbys_ && !all_checked(view_);
  std::map<int, Timeline> writable;
  for (int id = 0; id < view_.count && id < std::ssize(observations); ++id) {
    const shmem::Observation& seen = observations[static_cast<std::size_t>(id)];
    const shmem::Node& node = view_.at(id);
    const bool is_known =
        seen.belief == shmem::Belief::Up && seen.timeline != 0 && seen.system != 0;
    if (!is_known || !is_about(seen, node.hostname.view(), node.port)) continue;
    if (seen.in_recovery == 0 && !node.overtaken()) writable[id] = {seen.system, seen.timeline};
    // The address has led to an older primary for a while, and now leads to the latest one again.
    const bool is_back = seen.started_at == newest_server_ && seen.in_recovery == 0 &&
                         seen.timeline == newest_.number && led_to_older_.erase(id) > 0;
    if (is_back && node.overtaken()) {
      view_.at(id).exclusion = shmem::Exclusion::None;
      admin_changed_ = true;
    }
    const bool leads = id == view_.primary;
    const bool is_witness =
        heeds_standbys_ && seen.in_recovery == 1 && node.admin == shmem::NodeAdmin::Ready;
    const bool is_newer = seen.system == newest_.system ? seen.timeline > newest_.number
                                                        : leads || newest_.system == 0;
    if ((leads || is_witness) && is_newer) newest_ = {seen.system, seen.timeline};
    if (leads && seen.timeline == newest_.number) newest_server_ = seen.started_at;
  }
  for (const auto& [id, timeline] : writable) {
    if (timeline.system != newest_.system || timeline.number >= newest_.number) continue;
    overtaken(id);
    led_to_older_.insert(id);
  }
}

void NodeTableWriter::log_changes(const shmem::NodeView& old) {
  // At the start, the test for a new primary may need one more check of a node.
  const auto is_decided = [this](const shmem::NodeView& view) {
    const bool awaits_test =
        first_server_.empty() && std::ranges::any_of(view.nodes, &shmem::Node::in_transition);
    return all_checked(view) && !awaits_test;
  };
  const bool never_had_one = old.primary < 0 && is_decided(view_) && !is_decided(old);
  const bool has_lost_it = old.primary >= 0 && !view_.at(old.primary).in_transition;
  if (view_.primary < 0 && (never_had_one || has_lost_it))
    log::print(no_primary_.raise(), {}, "there is no primary{}; see SHOW POOL_NODES",
               has_lost_it ? " any more" : "");
  if (view_.primary >= 0 && view_.primary != old.primary)
    log::print(no_primary_.clear(), {}, "node {} is the primary", view_.primary);
  for (int id = 0; id < view_.count; ++id) {
    const shmem::Node& now = view_.at(id);
    const shmem::Node& before = old.at(id);
    if (now.status == shmem::NodeStatus::Unused || now.status == shmem::NodeStatus::Unknown)
      continue;
    if (now.in_transition && incumbent_.awaits_checks) continue;
    // A new reason is not logged while a node stays suspect or down.
    const bool has_new_warning =
        (now.usable() || before.in_transition) && before.reason.view() != now.reason.view();
    const bool stays_suspect =
        before.in_transition && !now.in_transition && now.status == shmem::NodeStatus::Suspect;
    if (before.status == now.status && !has_new_warning && !stays_suspect) continue;
    // A rejoin stops and starts a fenced server, which is no news.
    const bool was_logged = before.status != shmem::NodeStatus::Unknown;
    if (was_logged && before.fenced() && now.reason.view().starts_with("it is fenced")) continue;
    const bool is_well = now.status == shmem::NodeStatus::Up && now.reason.view().empty();
    log::Alarm& alarm = node_alarms_.at(static_cast<std::size_t>(id));
    log::Level level = log::Level::Log;
    if (is_well)
      level = alarm.clear();
    else if (!now.in_transition)
      level = alarm.raise();
    log::print(level, {.client = {}, .database = {}, .user = {}, .application = {}, .node = id},
               "node {} ({}:{}) is {}", id, now.hostname.view(), now.port, state_text(now));
  }
}

void NodeTableWriter::set_admin(int node, shmem::NodeAdmin admin, std::string_view by) {
  if (!view_.has(node)) return;
  shmem::Node& it = view_.at(node);
  if (it.admin == admin) return;
  it.admin = admin;
  if (!by.empty()) it.detached_by.assign(by);
  if (admin == shmem::NodeAdmin::Ready) {
    notes_.erase(node);
    it.detached_by.assign({});
  }
  it.changed_at = epoch_seconds(wall_now());
  admin_changed_ = true;
  const char* what = admin == shmem::NodeAdmin::Ready ? "attached"
                     : admin == shmem::NodeAdmin::Draining
                         ? "waiting to be detached and gets no new transactions"
                     : admin == shmem::NodeAdmin::Fenced ? "fenced"
                                                         : "detached";
  log::info("node {} ({}:{}) is {}{}{}", node, it.hostname.view(), it.port, what,
            by.empty() ? "" : ", requested by ", by);
}

void NodeTableWriter::set_drain(int node, shmem::Drain drain) {
  if (!view_.has(node)) return;
  const shmem::Drain before = std::exchange(view_.at(node).drain, drain);
  if (before != drain) admin_changed_ = true;
  if (before.active() != drain.active()) view_.at(node).changed_at = epoch_seconds(wall_now());
  if (node == incumbent_.node && before.active() && !drain.active())
    incumbent_.may_be_upgraded = true;
}

void NodeTableWriter::hold(bool held) {
  admin_changed_ = admin_changed_ || view_.held != held;
  view_.held = held;
}

void NodeTableWriter::abandon_anchors() {
  if (primary_takes_new_work(view_) || std::exchange(view_.abandons_anchors, true)) return;
  admin_changed_ = true;
}

bool NodeTableWriter::announce(shmem::Successor successor) {
  if (successor.node >= 0) gate_.waive(successor.node);
  const bool changes = std::exchange(view_.successor, successor) != successor;
  admin_changed_ = admin_changed_ || changes;
  return changes;
}

void NodeTableWriter::fence(int node, std::string_view by) {
  if (view_.has(node) && !view_.at(node).detached()) set_admin(node, shmem::NodeAdmin::Fenced, by);
}

void NodeTableWriter::overtaken(int node) {
  if (!view_.has(node)) return;
  view_.at(node).exclusion = shmem::Exclusion::Overtaken;
  admin_changed_ = true;
}

void NodeTableWriter::admit(int node) {
  if (!view_.has(node)) return;
  gate_.waive(node);
  if (!view_.at(node).overtaken()) return;
  view_.at(node).exclusion = shmem::Exclusion::None;
  newest_ = {};
  led_to_older_.erase(node);
  admin_changed_ = true;
}

// A fence of another node than the last primary can only be about a standby that is ahead of it.
void NodeTableWriter::follow_fence(int node) {
  for (int id = 0; id < view_.count && view_.primary < 0; ++id) {
    const bool may_be_chosen = node == incumbent_.node || id == incumbent_.node;
    if (may_be_chosen && view_.at(id).overtaken() && !view_.at(id).detached()) admit(id);
  }
}

void NodeTableWriter::release(int node) {
  if (view_.has(node) && view_.at(node).fenced()) set_admin(node, shmem::NodeAdmin::Ready, {});
}

void NodeTableWriter::remember(const LastPrimary& primary) {
  gate_.restore({primary.system, primary.timeline, primary.started_at,
                 std::max(primary.confirmed_lsn, primary.replicated_lsn)});
  newest_ = {primary.system, primary.timeline};
  incumbent_server_ = primary.server;
  incumbent_.started_at = primary.started_at;
  incumbent_.system = primary.system;
}

void NodeTableWriter::set_note(int node, std::string note) {
  notes_.erase(node);
  if (!note.empty()) notes_.emplace(node, std::move(note));
}

bool NodeTableWriter::any_serves() const {
  return std::ranges::any_of(view_.nodes, &shmem::Node::keeps_connections);
}

void NodeTableWriter::seen(int node) {
  if (!view_.has(node) || view_.at(node).seen_connected) return;
  view_.at(node).seen_connected = true;
  mapping_.node_table().publish(view_);
}

} // namespace weir::cluster

#include "cluster/failover.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "common/admin/show_failover.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"

namespace weir::cluster {
namespace {

using shmem::NodeAdmin;

constexpr Milliseconds kSoon{50};
constexpr Milliseconds kRepointLimit{30000};
// a standby is given so long to follow the new primary by itself
constexpr Milliseconds kComeAlong{5000};
constexpr Milliseconds kHelpAgain{300000};
// so soon after the delay the positions of all standbys are known
constexpr std::int64_t kNewsMs = 2000;
constexpr std::int64_t kReopeningMs = 500;
constexpr std::int64_t kGuardLeadMs = 1500;
constexpr std::int64_t kClearanceMs = 2000;
constexpr std::int64_t kObjectionMs = 5000;
constexpr const char* kBy = "failover";

} // namespace

NodeAddress node_address(const config::Config& config, const shmem::NodeView& view, int id,
                         const ServiceCredentials& credentials) {
  const shmem::Node& node = view.nodes.at(static_cast<std::size_t>(id));
  return {id, std::string(node.hostname.view()), node.port,
          service_login(config, view, id, credentials, security::ServiceRole::Admin)};
}

Failover::Failover(EventLoop& loop, shmem::Mapping& mapping, const Wake& health,
                   NodeTableWriter& nodes, std::function<void()> publish,
                   const ServiceCredentials& credentials)
    : loop_(loop), mapping_(mapping), health_(health), nodes_(nodes), publish_(std::move(publish)),
      credentials_(credentials), rights_(loop),
      guard_(loop, nodes.view(),
             [this](int node, security::ServiceRole role) {
               return service_login(*config_, nodes_.view(), node, credentials_, role);
             }),
      readiness_(loop,
                 [this](int node, security::ServiceRole role) {
                   return service_login(*config_, nodes_.view(), node, credentials_, role);
                 }),
      rivals_(mapping, nodes, publish_, [this](int node) {
        mapping_.looks().add(node);
        health_.notify();
      }) {
  next_.set(loop_, [this] { look(config_); });
}

void Failover::remember(const std::optional<LastPrimary>& primary) {
  stored_ = primary;
  for (int id = 0; primary && id < nodes_.view().count; ++id) {
    if (server_name(nodes_.view().nodes.at(static_cast<std::size_t>(id))) == primary->server)
      memory_.lost = id;
  }
}

shmem::FailoverMode Failover::mode() const {
  using enum shmem::FailoverMode;
  if (paused_) return Paused;
  if (hooks_.has_promote && hooks_.has_promote(*config_)) return Command;
  if (managed_by_patroni()) return Patroni;
  return config_->auto_promote && config_->backends.size() > 1 ? Armed : Off;
}

// The configured mode, unless a promotion could not happen now.
shmem::FailoverStatus Failover::status() {
  using enum shmem::FailoverMode;
  shmem::FailoverStatus status{mode(), {}};
  if (status.mode != Armed && status.mode != Command) return status;
  if (hooks_.alone && hooks_.alone() && !hooks_.may_fence()) return {Alone, {}};
  status.obstacle.assign(obstacle());
  if (!status.obstacle.view().empty()) status.mode = Blocked;
  return status;
}

std::string Failover::obstacle() {
  const shmem::NodeView& view = nodes_.view();
  const std::vector<shmem::Observation> seen = nodes_.observations();
  const std::string of_standbys =
      readiness_.look(view, seen, memory_.lost, policy(), mode() == shmem::FailoverMode::Command);
  if (!idle() || still_) return {}; // the primary is being replaced
  if (hooks_.has_quorum && !hooks_.has_quorum() && !hooks_.may_fence()) return "etcd has no quorum";
  if (!of_standbys.empty() || memory_.down_since_ms == 0) return of_standbys;
  // The primary is down, so the failover itself knows more.
  if (memory_.commanded) return "the failover command has run, and no server has become writable";
  if (memory_.given_up_ms != 0)
    return "the last promotion failed, and will be retried: see the log";
  if (clearance_.loss_ms == memory_.down_since_ms && !clearance_.objection.empty())
    return clearance_.objection;
  const FailoverPlan plan = world(seen).plan;
  return plan.verdict == FailoverPlan::Verdict::Nothing ? plan.reason : "";
}

void Failover::report_status() {
  const shmem::FailoverStatus now = status();
  mapping_.status().failover.publish(now);
  const bool blocked = now.mode == shmem::FailoverMode::Blocked;
  if (blocked && nodes_.awaits_checks()) return;
  const std::string text =
      fmt::format("automatic promotion is {}: {}", admin::failover_mode_name(now.mode),
                  admin::failover_detail(now));
  if (std::exchange(reported_, text) != text)
    log::print(blocked ? log::Level::Warning : log::Level::Log, {}, "{}", text);
}

RivalArbiter::Policy Failover::rival_policy() const {
  using enum RivalArbiter::Policy;
  if (still_) return Ignore;
  if (hooks_.may_lead) return hooks_.may_lead() ? Detach : Ignore;
  return config_->detach_false_primary ? KeepIfFollowed : AdoptIfComplete;
}

std::int64_t Failover::delay_ms(const std::vector<shmem::Observation>& seen) const {
  const auto lost = static_cast<std::size_t>(memory_.lost);
  const bool unseen = stored_ && lost < seen.size() && seen[lost].asked_at_ms == 0;
  return unseen ? config_->promote_startup_delay * 1000 : config_->promote_delay;
}

// Holds back a planned promotion until the standbys have just been asked. They are asked during the
// last part of the delay.
void Failover::consult_guard(FailoverWorld& world, std::int64_t delay_ms) {
  const std::int64_t loss = memory_.down_since_ms;
  if (!idle() || !world.may_act || world.plan.verdict != FailoverPlan::Verdict::Promote) return;
  const bool current =
      loss != 0 && clearance_.loss_ms == loss && world.now_ms < clearance_.until_ms;
  if (current && clearance_.objection.empty()) return;
  world.plan = {FailoverPlan::Verdict::Wait, -1, current ? clearance_.objection : ""};
  if (current || loss == 0 || memory_.commanded || guard_.busy() ||
      world.now_ms - loss < delay_ms - kGuardLeadMs)
    return;
  guard_.check(memory_.lost, [this, loss](const std::string& objection) {
    const std::int64_t now = monotonic_milliseconds(monotonic_now());
    clearance_ = {objection, loss, now + (objection.empty() ? kClearanceMs : kObjectionMs)};
    next_.arm(Milliseconds::zero());
  });
}

FailoverWorld Failover::world(const std::vector<shmem::Observation>& seen) const {
  const shmem::NodeView& view = nodes_.view();
  const auto is_down = [&view](int id) {
    return id >= 0 && id < view.count &&
           view.nodes.at(static_cast<std::size_t>(id)).status == shmem::NodeStatus::Down;
  };
  FailoverWorld world;
  world.now_ms = monotonic_milliseconds(monotonic_now());
  world.primary = view.primary;
  world.all_checked = all_checked(view);
  world.lost_is_down = is_down(memory_.lost);
  world.candidate_is_down = is_down(memory_.candidate);
  world.attempt = attempt_;
  world.by_command = hooks_.has_promote && hooks_.has_promote(*config_);
  world.others_act =
      hooks_.may_lead && !hooks_.may_lead() && !(hooks_.may_fence && hooks_.may_fence());
  world.may_act = !still_ && !world.others_act &&
                  (mode() == shmem::FailoverMode::Armed || mode() == shmem::FailoverMode::Command);
  world.repointing = repointing_ != nullptr || following_;
  const std::int64_t fresh_since =
      memory_.state == FailoverState::Idle ? memory_.down_since_ms : memory_.since_ms;
  world.plan = plan_failover(
      view, seen,
      {memory_.lost, fresh_since, memory_.floor, memory_.excluded, told_before(), stored_},
      policy());
  if (world.plan.candidate >= 0)
    world.candidate_lsn = seen[static_cast<std::size_t>(world.plan.candidate)].lsn;
  return world;
}

FailoverPolicy Failover::policy() const {
  FailoverPolicy policy{static_cast<std::uint64_t>(config_->promote_max_lag), {}};
  for (const config::BackendConfig& backend : config_->backends)
    policy.priorities.push_back(backend.promote_priority);
  return policy;
}

// By this pgweir, or by another that led before.
std::vector<int> Failover::told_before() const {
  std::vector<int> told(memory_.contenders.rbegin(), memory_.contenders.rend());
  if (!hooks_.begun) return told;
  const auto [candidate, lost] = hooks_.begun();
  if (candidate >= 0 && lost == memory_.lost) told.insert(told.begin(), candidate);
  return told;
}

void Failover::look(std::shared_ptr<const config::Config> config) {
  if (looking_) return; // what publish_ sets off comes back here
  if (!security::knows_roles(*config)) return mapping_.status().failover.publish({});
  looking_ = true;
  if (config != config_) readiness_.rehearse_soon();
  config_ = std::move(config);
  // From now on a primary that has never answered is one with a new address.
  if (nodes_.view().primary >= 0) stored_.reset();
  rivals_.look(rival_policy());
  look_after_overtaken();
  while (turn()) {
  }
  report_status();
  looking_ = false;
  const std::int64_t down_ms = monotonic_milliseconds(monotonic_now()) - memory_.down_since_ms;
  if (memory_.state != FailoverState::Idle || rivals_.busy() ||
      (memory_.down_since_ms != 0 && down_ms < config_->promote_delay + kNewsMs))
    next_.arm(kSoon);
}

// True: something has changed, so there may be more to do at once.
bool Failover::turn() {
  const std::vector<shmem::Observation> seen = nodes_.observations();
  const FailoverTimes times{
      delay_ms(seen),
      (memory_.commanded ? config_->search_primary_node_timeout : config_->promote_timeout) * 1000};
  const FailoverState before = memory_.state;
  FailoverWorld now = world(seen);
  consult_guard(now, times.delay_ms);
  FailoverStep next = step(memory_, now, times);
  if (times.delay_ms > config_->promote_delay && memory_.down_since_ms == 0 &&
      next.next.down_since_ms != 0)
    log::info("node {}, the last primary, is down: waiting for promote_startup_delay ({} s)",
              memory_.lost, config_->promote_startup_delay);
  memory_ = std::move(next.next);
  say(next.say);
  const bool changes_nodes =
      std::any_of(next.actions.begin(), next.actions.end(), [](const FailoverAction& action) {
        return action.kind == FailoverAction::Kind::Fence ||
               action.kind == FailoverAction::Kind::Release;
      });
  for (const FailoverAction& action : next.actions) {
    if (action.kind == FailoverAction::Kind::Fence || action.kind == FailoverAction::Kind::Release)
      act(action);
  }
  // Before anything else happens nobody uses the old primary, and a parent that starts anew knows
  // it too.
  if (changes_nodes) publish_();
  for (const FailoverAction& action : next.actions) {
    if (action.kind != FailoverAction::Kind::Fence && action.kind != FailoverAction::Kind::Release)
      act(action);
  }
  if (before != memory_.state)
    log::debug("failover: {} -> {}", enum_name(before), enum_name(memory_.state));
  return before != memory_.state;
}

void Failover::act(const FailoverAction& action) {
  switch (action.kind) {
  case FailoverAction::Kind::Look:
    for (int id = 0; id < nodes_.view().count; ++id) mapping_.looks().add(id);
    health_.notify();
    break;
  case FailoverAction::Kind::Fence: nodes_.fence(action.node, kBy); break;
  case FailoverAction::Kind::Release: nodes_.release(action.node); break;
  case FailoverAction::Kind::Promote: promote(action.node); break;
  case FailoverAction::Kind::Repoint: repoint(action.node); break;
  }
}

void Failover::promote(int candidate) {
  attempt_ = Attempt::Running;
  if (!hooks_.agree) return run_promotion(candidate);
  hooks_.agree(candidate, memory_.lost, [this, candidate, run = ++runs_](const Status& agreed) {
    if (run != runs_ || memory_.state != FailoverState::Promoting) return;
    if (agreed) return run_promotion(candidate);
    log::warning("node {} is not promoted: {}", candidate, agreed.error().message);
    attempt_ = Attempt::Refused;
    next_.arm(Milliseconds::zero());
  });
}

void Failover::run_promotion(int candidate) {
  if (memory_.commanded) {
    hooks_.run_promote(memory_.lost, candidate, [this, run = ++runs_](const Status& ended) {
      if (run != runs_) return;
      if (!ended)
        log::warning("the command for the loss of the primary has failed: {}",
                     ended.error().one_line());
      attempt_ = ended ? Attempt::Done : Attempt::Failed;
      next_.arm(Milliseconds::zero());
    });
    return;
  }
  const ServerLogin login = node_address(*config_, nodes_.view(), candidate, credentials_).login;
  promotion_ = std::make_unique<Promotion>(
      loop_, login, std::chrono::seconds(config_->promote_timeout),
      [this, candidate](const Status& ended) {
        attempt_ = ended ? Attempt::Done : promotion_->begun() ? Attempt::Failed : Attempt::Refused;
        if (!ended)
          log::warning("node {} could not be promoted: {}", candidate, ended.error().one_line());
        next_.arm(Milliseconds::zero());
      });
}

Result<int> Failover::successor() const {
  const auto refused = [](const char* why) {
    return fail(make_error(sqlstate::kObjectNotInPrerequisiteState, why));
  };
  if (config_ == nullptr || !config_->auto_promote)
    return refused(
        "it is the primary, and auto_promote is off: name the node that shall take its place (pcp_promote_node -s, SWITCHOVER TO)");
  if (managed_by_patroni())
    return refused("it is the primary, and another program decides who is: change it there");
  const int found = cluster::successor(nodes_.view(), nodes_.observations(), policy());
  if (found < 0)
    return refused("it is the primary, and no standby is well that could take its place");
  return found;
}

void Failover::let_follow(int primary) {
  memory_.lost = primary;
  memory_.state = FailoverState::Repointing;
  memory_.since_ms = monotonic_milliseconds(monotonic_now());
  planned_ = true;
  repoint(primary);
  planned_ = false;
  next_.arm(Milliseconds::zero());
}

// Only those that are there: look_after_left_behind() has an eye on the others.
void Failover::repoint(int primary) {
  const shmem::NodeView& view = nodes_.view();
  std::vector<int> standbys;
  for (int id = 0; id < view.count; ++id) {
    const shmem::Node& node = view.nodes.at(static_cast<std::size_t>(id));
    if (id != primary && node.role == shmem::NodeRole::Standby &&
        node.status == shmem::NodeStatus::Up)
      standbys.push_back(id);
  }
  if (hooks_.has_follow && hooks_.has_follow(*config_)) {
    following_ = true;
    hooks_.run_follow(primary, memory_.lost, standbys, [this, run = ++runs_] {
      if (run == runs_) following_ = false;
    });
    return;
  }
  if (planned_ || (config_->auto_promote && !managed_by_patroni()))
    run_repointing(primary, standbys);
}

void Failover::run_repointing(int primary, const std::vector<int>& standbys) {
  const shmem::NodeView& view = nodes_.view();
  std::vector<NodeAddress> addresses;
  for (const int id : standbys) addresses.push_back(node_address(*config_, view, id, credentials_));
  repointing_ = std::make_unique<Repointing>(
      loop_, mapping_, health_, node_address(*config_, view, primary, credentials_),
      std::move(addresses), kRepointLimit,
      [this](const std::vector<Repointing::Outcome>& outcomes) { repointed(outcomes); });
}

void Failover::repointed(const std::vector<Repointing::Outcome>& outcomes) {
  for (const Repointing::Outcome& outcome : outcomes) {
    if (outcome.status) {
      log::info("node {} follows node {} now", outcome.node, memory_.lost);
    } else {
      log::warning("node {} does not follow node {}: {}", outcome.node, memory_.lost,
                   outcome.status.error().one_line());
    }
  }
  loop_.destroy_later(std::move(repointing_));
  next_.arm(Milliseconds::zero());
}

// Servers that others have overtaken, and those that have come back to follow.
void Failover::look_after_overtaken() {
  const std::vector<shmem::Observation> seen = nodes_.observations();
  bool changed = false;
  const shmem::NodeView& view = nodes_.view();
  if (config_->detach_false_primary && !still_ && (!hooks_.may_lead || hooks_.may_lead())) {
    for (const int id : false_primaries(view, seen)) {
      nodes_.fence(id, "detach_false_primary");
      changed = true;
    }
  }
  for (int id = 0; id < view.count; ++id) {
    if (may_rejoin(view, id, seen) ||
        (idle() && !still_ && was_chosen_outside(view, id, memory_.lost, seen))) {
      nodes_.release(id);
      changed = true;
    }
    const shmem::Node& node = view.nodes.at(static_cast<std::size_t>(id));
    const bool wanted =
        config_->auto_promote && !(hooks_.has_promote && hooks_.has_promote(*config_));
    if (node.status == shmem::NodeStatus::Up)
      rights_.look(id, node_address(*config_, view, id, credentials_).login, wanted);
  }
  changed = undo_abandoned_change(seen) || changed;
  if (changed) publish_();
  look_after_left_behind(seen);
}

// The leader before this one is gone in the middle of a change of the primary, and no server has
// changed its role.
bool Failover::undo_abandoned_change(const std::vector<shmem::Observation>& seen) {
  const shmem::NodeView& view = nodes_.view();
  const bool nobodys = hooks_.begun && hooks_.may_lead() && !still_ && idle();
  const auto [candidate, lost] = nobodys ? hooks_.begun() : std::pair(-1, -1);
  const std::int64_t now = monotonic_milliseconds(monotonic_now());
  if (!is_unchanged(view, seen, candidate, lost)) {
    abandoned_since_ms_ = 0;
    return false;
  }
  if (abandoned_since_ms_ == 0) {
    abandoned_since_ms_ = now;
    // it may have been made read-only
    rights_.look_again(lost, node_address(*config_, view, lost, credentials_).login);
  }
  if (seen[static_cast<std::size_t>(candidate)].asked_at_ms < abandoned_since_ms_ + kReopeningMs)
    return false;
  say(fmt::format(
      "node {} was to take the place of node {}, and who had begun that is gone: node {} stays the primary",
      candidate, lost, lost));
  nodes_.release(lost);
  return true;
}

// Who was away during the failover still follows the old primary.
void Failover::look_after_left_behind(const std::vector<shmem::Observation>& seen) {
  const bool leads = !hooks_.may_lead || hooks_.may_lead();
  const bool wanted = leads && config_->auto_promote && !managed_by_patroni() && !still_ &&
                      !paused_ && !(hooks_.has_follow && hooks_.has_follow(*config_));
  const std::vector<int> behind = wanted && memory_.state == FailoverState::Idle
                                      ? left_behind(nodes_.view(), seen)
                                      : std::vector<int>{};
  const Monotonic now = monotonic_now();
  std::vector<int> due;
  for (std::size_t id = 0; id < repoint_at_.size(); ++id) {
    Monotonic& at = repoint_at_[id];
    if (std::find(behind.begin(), behind.end(), static_cast<int>(id)) == behind.end()) {
      at = {};
    } else if (at == Monotonic{}) {
      at = now + kComeAlong;
      behind_since_[id] = now;
    } else if (now >= at && repointing_ == nullptr) {
      at = now + std::clamp(std::chrono::duration_cast<Milliseconds>(now - behind_since_[id]) / 4,
                            kComeAlong, kHelpAgain);
      due.push_back(static_cast<int>(id));
    }
  }
  if (!due.empty()) run_repointing(nodes_.view().primary, due);
}

void Failover::say(const std::string& text) {
  if (text.empty() || text == said_) return;
  said_ = text;
  log::warning("{}", text);
}

} // namespace weir::cluster

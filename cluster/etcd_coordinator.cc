#include "cluster/etcd_coordinator.h"

#include <fmt/format.h>

#include "cluster/nodes/child_work.h"
#include "cluster/scripts/node_commands.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/command/placeholders.h"

namespace weir::cluster {
namespace {

using shmem::NodeAdmin;
using shmem::NodeWish;

constexpr std::chrono::seconds kLeaving{5};
constexpr std::chrono::seconds kAfterRefusal{5};
constexpr const char* kByOthers = "the watchdog cluster";

void apply_decision(const NodeProposal& decision, NodeTableWriter& nodes) {
  switch (decision.wish) {
  case NodeWish::Detach: return nodes.set_admin(decision.node, NodeAdmin::Detached, kByOthers);
  case NodeWish::Attach: return nodes.set_admin(decision.node, NodeAdmin::Ready, kByOthers);
  case NodeWish::Fence: return nodes.fence(decision.node, kByOthers);
  case NodeWish::Release: return nodes.release(decision.node);
  default: return; // orders() returns no others
  }
}

} // namespace

EtcdCoordinator::EtcdCoordinator(EventLoop& loop, shmem::Mapping& mapping, const Wake& watchdog,
                                 NodeTableWriter& nodes, int member)
    : loop_(loop), mapping_(mapping), watchdog_(watchdog), nodes_(nodes), member_(member),
      fence_command_(loop) {
  leave_limit_.set(loop_, [this] {
    if (auto left = std::exchange(left_, nullptr)) left();
  });
  handover_limit_.set(loop_, [this] {
    for (const auto& done : std::exchange(await_handover_, {})) done();
  });
  // Until the watchdog reports, no node is down and no client writes.
  nodes_.agree_on(AgreedNodes{});
  mapping_.watchdog().passage = shmem::Passage::Held;
  mapping_.watchdog().in_touch_until_ms = 1;
  mapping_.watchdog().parent.publish(own_); // its initial value is not all zeros
  mapping_.watchdog().watchdog.publish({}); // likewise; that process has not started yet
}

bool EtcdCoordinator::leads() const {
  return word_.leads_until_ms > monotonic_milliseconds(monotonic_now());
}

bool EtcdCoordinator::has_quorum() const {
  return word_.known && word_.state != shmem::WatchdogState::NoQuorum;
}

std::string EtcdCoordinator::storage_obstacle() const {
  if (word_.findings.etcd_is_full) return "etcd is full; see SHOW WARNINGS";
  if (const int member = word_.findings.restarted_member; member >= 0)
    return fmt::format("member {} cannot vote until its earlier registration in etcd expires. If "
                       "this lasts, two members have that pgpool_node_id",
                       member);
  const bool is_own_full = mapping_.status().disk_space == shmem::DiskSpace::Full;
  const int member = is_own_full ? member_ : word_.findings.full_disk_member;
  return member < 0 ? ""
                    : fmt::format("the disk of member {} is full, so its etcd will fail", member);
}

NodeProposal EtcdCoordinator::open_change() const {
  return {word_.candidate >= 0 ? NodeWish::Promote : NodeWish::None, word_.candidate, word_.lost};
}

void EtcdCoordinator::synchronize() {
  mapping_.watchdog().parent_beat_ms = monotonic_milliseconds(monotonic_now());
  mapping_.watchdog().watchdog.read(word_);
  if (word_.left && left_) {
    leave_limit_.disarm();
    loop_.defer(std::exchange(left_, nullptr));
  }
  if (!word_.has_address && !await_handover_.empty()) handover_limit_.arm(Milliseconds::zero());
  // No other member can confirm what this one sees when it is alone.
  nodes_.agree_on(word_.alone ? std::nullopt : std::optional(word_.nodes));
  collect_answers();
  if (!word_.known) return;
  apply_decisions();
  if (word_.other_is_overdue) nodes_.abandon_anchors();
  settle_agreement();
  propose();
}

void EtcdCoordinator::apply_decisions() {
  // Fences that this member set as the leader may never have been agreed.
  if (std::exchange(led_, leads()) && !led_ && applied_) {
    for (int id = 0; id < nodes_.view().count; ++id)
      applied_->at(static_cast<std::size_t>(id)).fenced = nodes_.view().at(id).fenced();
    applied_serial_ = -1;
  }
  if (applied_ && applied_serial_ == word_.serial) return;
  // If nothing was ever decided, the status file stands.
  if (!applied_ && word_.serial == 0) applied_ = AgreedNodes{};
  const AgreedNodes* const before = applied_ ? &*applied_ : nullptr;
  for (const NodeProposal& decision : orders(nodes_.view(), before, word_.nodes)) {
    if (decision.node != switching_) apply_decision(decision, nodes_);
    if (decision.wish == NodeWish::Fence && word_.candidate < 0 && before != nullptr)
      nodes_.follow_fence(decision.node);
  }
  applied_ = word_.nodes;
  applied_serial_ = word_.serial;
}

void EtcdCoordinator::published() {
  if (own_.applied == applied_serial_) return;
  // The leader's switchover would end the transactions that this member's clients still have.
  const shmem::NodeView& view = nodes_.view();
  const bool in_switchover = view.has(word_.lost) && view.primary < 0 &&
                             !word_.nodes.at(static_cast<std::size_t>(word_.lost)).down;
  if (in_switchover && !all_children_are_quiet(mapping_, view.epoch)) return;
  own_.applied = applied_serial_;
  notify();
}

void EtcdCoordinator::agree(const NodeProposal& change, Milliseconds limit, const Done& done) {
  agreement_ = Agreement{done, monotonic_now() + limit, change, 0, 0};
  if (change.wish == NodeWish::Switch) switching_ = change.other;
  propose();
}

// wd_fence_command stops the other member of a pair, so that this one may promote without it.
// `done` is called once, from the loop.
void EtcdCoordinator::fence_peer(const config::Config& config, const Done& done) {
  const auto finish = [this, done](const std::string& problem) {
    const Status status =
        problem.empty() ? Status{}
                        : fail(make_error(sqlstate::kInternalError, "wd_fence_command " + problem));
    loop_.defer([done, status] { done(status); });
  };
  const int peer = 1 - member_;
  if (fence_command_.running()) return finish("is still running");
  auto line = command::expand(config.wd_fence_command,
                              {{'d', std::to_string(peer)},
                               {'h', config.pgweirs.at(static_cast<std::size_t>(peer)).hostname}});
  if (!line) return finish("cannot be run: " + line.error().message);
  log::warning("member {} and the primary are both unreachable: running wd_fence_command", peer);
  fence_command_.run({.line = *std::move(line),
                      .limit = std::chrono::seconds(config.failover_command_timeout),
                      .on_line = into_log("wd_fence_command")},
                     [finish](const command::Outcome& outcome) { finish(outcome.problem); });
}

void EtcdCoordinator::settle_agreement() {
  if (!agreement_) return;
  Agreement& agreement = *agreement_;
  if (!leads()) return finish_agreement("this member is no longer the watchdog leader");
  const bool answered = !agreement.unsent && word_.wish_answered >= agreement.wish_number;
  if (answered && agreement.serial == 0) {
    if (!word_.wish_accepted)
      return finish_agreement("the watchdog members did not agree: " +
                              std::string(word_.wish_reason.view()));
    agreement.serial = word_.serial;
  }
  const bool accepted = agreement.serial > 0;
  if (accepted && word_.known_by_all >= agreement.serial) return finish_agreement({});
  if (monotonic_now() < agreement.deadline + (awaits_clients() ? kAbandonTime : Milliseconds()))
    return;
  finish_agreement(awaits_clients()
                       ? "a client of another member had a transaction open "
                         "for too long; the switchover is canceled"
                       : "the watchdog members did not agree in time; see SHOW POOL_WATCHDOG");
}

bool EtcdCoordinator::awaits_clients() const {
  return switching_ >= 0 && agreement_ && agreement_->serial > 0;
}

void EtcdCoordinator::share_overdue_drain(bool is_overdue, bool switchover_has_timeout) {
  const bool switchover_is_overdue =
      switchover_has_timeout && awaits_clients() && monotonic_now() >= agreement_->deadline;
  const bool overdue = is_overdue || switchover_is_overdue;
  if (std::exchange(own_.overdue, overdue) != overdue) notify();
}

void EtcdCoordinator::finish_agreement(const std::string& refusal) {
  Status status;
  if (!refusal.empty()) {
    status = fail(make_error(sqlstate::kObjectNotInPrerequisiteState, refusal));
    end_change();
  }
  if (const auto ended = std::exchange(agreement_, std::nullopt))
    loop_.defer([done = ended->done, status] { done(status); });
}

// The board has room for one proposal. Its answer wakes the parent.
void EtcdCoordinator::propose() {
  const bool has_asked = own_.wish != NodeWish::None;
  if (has_asked && word_.wish_answered < own_.wish_number) return;
  if (agreement_ && agreement_->unsent) {
    send(*agreement_->unsent);
    agreement_->unsent.reset();
    agreement_->wish_number = own_.wish_number;
    return;
  }
  if (has_asked && !word_.wish_accepted && own_.wish_number != refused_wish_) {
    refused_wish_ = own_.wish_number;
    propose_at_ = monotonic_now() + kAfterRefusal;
  }
  // A change of the primary that has begun since may need the fence.
  std::erase_if(lifted_fences_, [this](int node) {
    return !nodes_.view().has(node) || nodes_.view().at(node).fenced() || word_.candidate >= 0;
  });
  if (!lifted_fences_.empty()) {
    send({NodeWish::Attach, lifted_fences_.back(), -1});
    return lifted_fences_.pop_back();
  }
  if (switching_ >= 0 || agreement_ || monotonic_now() < propose_at_) return;
  if (const auto next = proposal(nodes_.view(), word_.nodes, word_.candidate, leads())) send(*next);
}

void EtcdCoordinator::send(const NodeProposal& proposal) {
  ++own_.wish_number;
  own_.wish = proposal.wish;
  own_.node = proposal.node;
  own_.other = proposal.other;
  own_.who = nodes_.view().at(proposal.node).detached_by;
  notify();
}

void EtcdCoordinator::forward(const shmem::NodeRequest& request, const Answer& answer) {
  if (!has_quorum())
    return answer(shmem::refusal(
        alone() ? "etcd has no quorum, because the other member of the pair is absent"
                : "etcd has no quorum"));
  const auto ticket = mapping_.watchdog().to_peers.ask(request);
  if (!ticket)
    return answer(shmem::refusal("too many commands are waiting for other members; try again"));
  forwarded_.emplace_back(*ticket, answer);
  watchdog_.notify();
}

void EtcdCoordinator::collect_answers() {
  std::erase_if(forwarded_, [this](const auto& one) {
    const auto outcome = mapping_.watchdog().to_peers.outcome(one.first);
    if (outcome) one.second(*outcome);
    return outcome.has_value();
  });
}

void EtcdCoordinator::watchdog_exited() {
  collect_answers();
  for (const auto& [ticket, answer] : std::exchange(forwarded_, {}))
    answer(shmem::refusal(
        "the watchdog process has exited, so the outcome is unknown; see SHOW POOL_NODES"));
  mapping_.watchdog().to_peers.reset();
  mapping_.watchdog().from_peers.reset();
}

std::int64_t EtcdCoordinator::share_pause(std::int64_t stamp) {
  if (std::exchange(own_.pause_stamp, stamp) != stamp) notify();
  return word_.pause_stamp;
}

std::string EtcdCoordinator::share_obstacle(const std::string& own) {
  shmem::ObstacleText text;
  if (leads()) text.assign(own);
  if (std::exchange(own_.obstacle, text) != text) notify();
  return leads() ? own : std::string(word_.leaders_obstacle.view());
}

void EtcdCoordinator::offer_synchronous(const shmem::SynchronousOffer& offer) {
  if (std::exchange(own_.synchronous, offer) != offer) notify();
}

void EtcdCoordinator::hand_over() {
  if (own_.stage != shmem::ParentWord::Stage::Run) return;
  own_.stage = shmem::ParentWord::Stage::HandOver;
  notify();
}

void EtcdCoordinator::await_handover(Milliseconds limit, const std::function<void()>& done) {
  if (!word_.has_address) return done();
  if (await_handover_.empty()) handover_limit_.arm(limit);
  await_handover_.push_back(done);
}

void EtcdCoordinator::leave(const std::function<void()>& done) {
  own_.stage = shmem::ParentWord::Stage::Leave;
  left_ = done;
  leave_limit_.arm(kLeaving);
  notify();
}

void EtcdCoordinator::notify() {
  mapping_.watchdog().parent.publish(own_);
  watchdog_.notify();
}

} // namespace weir::cluster

#include "cluster/switchover.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/log.h"

namespace weir::cluster {
namespace {

using Phase = SwitchoverPhase;

constexpr Milliseconds kSwitchoverTick{20};

double seconds(Monotonic from) {
  return std::chrono::duration<double>(monotonic_now() - from).count();
}

// Health says so, of this very moment or of a second ago.
bool is_lost(shmem::Mapping& mapping, int node) {
  shmem::Observation seen;
  if (!mapping.observations().read(node, seen)) return false;
  return seen.belief == shmem::Belief::Down ||
         (seen.belief == shmem::Belief::Doubtful && seen.gone);
}

bool waits_for_nobody(shmem::Mapping& mapping, const shmem::NodeView& view, int from, int to) {
  for (int id = 0; id < view.count; ++id) {
    if (id != from && id != to &&
        view.nodes.at(static_cast<std::size_t>(id)).status == shmem::NodeStatus::Up)
      return false;
  }
  shmem::Observation seen;
  return mapping.observations().read(to, seen) && seen.synchronous;
}

} // namespace

Switchover::Switchover(EventLoop& loop, shmem::Mapping& mapping, NodeTableWriter& nodes,
                       Owner owner)
    : loop_(loop), mapping_(mapping), nodes_(nodes), owner_(std::move(owner)) {
  tick_.set(loop, [this] { look(); });
}

void Switchover::begin(const shmem::NodeRequest& request, const config::Config& config,
                       Answer answer) {
  running_ = std::make_unique<Running>();
  running_->from = nodes_.view().primary;
  running_->to = request.node;
  running_->limit = request.timeout > 0 ? request.timeout : config.switchover_timeout;
  running_->promote_limit = config.promote_timeout;
  running_->begun = monotonic_now();
  running_->answer = std::move(answer);
  last_.reset();
  running_->servers = std::make_unique<SwitchoverServers>(
      loop_, owner_.login(running_->from), owner_.login(running_->to),
      [this, from = running_->from] { return mapping_.backend_pids(from); });
  log::info("node {} shall be the primary in the place of node {}, as asked by {}", running_->to,
            running_->from, request.asked_by.view());
  running_->servers->greet(task_done());
  tick_.arm(kSwitchoverTick);
}

SwitchoverServers::Done Switchover::task_done() {
  running_->task = TaskState::Running;
  return [this](const std::string& why) {
    if (running_ == nullptr) return;
    running_->task = why.empty() ? TaskState::Done : TaskState::Failed;
    if (!why.empty()) running_->why = why; // undoing a failed step must not erase its cause
    look();
  };
}

// A child that has not seen yet that the primary is held may still begin something there.
std::uint32_t Switchover::unfinished(bool& drained) {
  std::uint32_t clients = 0;
  drained = running_->held_epoch != 0;
  for (int slot = 0; slot < mapping_.children(); ++slot) {
    const shmem::ChildRow& row = mapping_.child_row(slot);
    if (row.pid == 0) continue;
    if (row.quiet_epoch.load(std::memory_order_acquire) >= running_->held_epoch) continue;
    drained = false;
    clients += row.unfinished;
  }
  return clients;
}

SwitchoverFacts Switchover::facts() {
  SwitchoverFacts facts;
  facts.task = running_->task;
  facts.source_lost = is_lost(mapping_, running_->from);
  facts.target_lost = is_lost(mapping_, running_->to);
  shmem::Observation target;
  facts.target_writable = mapping_.observations().read(running_->to, target) &&
                          target.belief == shmem::Belief::Up && target.in_recovery == 0;
  if (running_->step.phase == Phase::Draining) running_->unfinished = unfinished(facts.drained);
  const Monotonic now = monotonic_now();
  facts.late = now - running_->begun >= std::chrono::seconds(running_->limit);
  facts.promotion_late = running_->promoting != Monotonic{} &&
                         now - running_->promoting >= std::chrono::seconds(running_->promote_limit);
  return facts;
}

void Switchover::look() {
  while (running_ != nullptr) {
    const SwitchoverStep next = next_step(running_->step, facts());
    if (next == running_->step) break;
    enter(next);
  }
  if (running_ == nullptr) return;
  if (running_->step.phase == Phase::Adopting) owner_.look_at(running_->to);
  tick_.arm(kSwitchoverTick);
}

void Switchover::enter(const SwitchoverStep& step) {
  Running& now = *running_;
  log::print(log::Level::Info, {}, "switchover to node {}: {}", now.to, enum_name(step.phase));
  now.step = step;
  now.task = TaskState::Running;
  switch (step.phase) {
  case Phase::Greeting: return;
  case Phase::Draining:
    nodes_.hold(true);
    owner_.publish();
    now.held = monotonic_now();
    now.held_epoch = nodes_.view().epoch;
    return;
  case Phase::Closing: return now.servers->close_source(task_done());
  case Phase::Following: return now.servers->follow(task_done());
  case Phase::Promoting:
    now.promoting = monotonic_now();
    return now.servers->promote(std::chrono::seconds(now.promote_limit), task_done());
  case Phase::Adopting: return;
  case Phase::Reopening: return now.servers->reopen_source(task_done());
  case Phase::Over: return finish();
  }
}

std::string Switchover::failure() const {
  const Running& now = *running_;
  const std::string barred =
      now.step.bar_target
          ? fmt::format(
                " Node {} is detached: it may have become a primary of its own, and must be rebuilt.",
                now.to)
          : "";
  switch (now.step.end) {
  case SwitchoverEnd::Late:
    if (now.unfinished > 0)
      return fmt::format(
          "{} client{} had a transaction open on node {} for longer than {} s: nothing is changed",
          now.unfinished, now.unfinished == 1 ? "" : "s", now.from, now.limit);
    if (now.held_epoch == 0)
      return fmt::format("nodes {} and {} have not answered within {} s: nothing is changed",
                         now.from, now.to, now.limit);
    return fmt::format(
        "node {} did not have all of node {}'s changes within {} s: nothing is changed", now.to,
        now.from, now.limit);
  case SwitchoverEnd::SourceLost:
    return fmt::format("node {} was lost meanwhile: it is a failover now", now.from);
  case SwitchoverEnd::TargetLost:
    return fmt::format("node {} was lost meanwhile: node {} stays the primary.{}", now.to, now.from,
                       barred);
  default:
    if (now.why.empty())
      return fmt::format("node {} did not become the primary in time: node {} stays the primary.{}",
                         now.to, now.from, barred);
    // The cause comes last, because a server's message can be longer than the reply.
    return fmt::format("node {} stays the primary.{} Cause: {}", now.from, barred, now.why);
  }
}

// One new node table tells everybody who the primary is, and that nobody has to wait any more.
void Switchover::finish() {
  Running& now = *running_;
  const bool done = now.step.end == SwitchoverEnd::Done;
  shmem::NodeOutcome outcome;
  outcome.accepted = done;
  const std::string text =
      done
          ? fmt::format(
                "node {} is the primary; writes have waited for {:.2f} s. Node {} is detached, and must be rebuilt as a standby",
                now.to, seconds(now.held), now.from)
          : failure();
  log::print(done ? log::Level::Log : log::Level::Warning, {}, "switchover: {}", text);
  if (done && waits_for_nobody(mapping_, nodes_.view(), now.from, now.to)) {
    log::warning(
        "commits on node {} wait for a standby (synchronous_standby_names), and there is none until node {} is rebuilt",
        now.to, now.from);
  }
  outcome.reason.assign(text);
  if (done) nodes_.fence(now.from, "switchover");
  if (now.step.bar_target) nodes_.fence(now.to, "switchover");
  nodes_.hold(false);
  const std::unique_ptr<Running> ended = std::move(running_);
  tick_.disarm();
  owner_.publish();
  if (done) {
    last_ = std::move(ended->servers);
    last_->keep_source_closed([from = ended->from](const std::string& why) {
      if (!why.empty())
        log::warning("node {} may take writes again when its configuration is read anew: {}", from,
                     why);
    });
  } else {
    loop_.destroy_later(std::move(ended->servers)); // perhaps it is telling this
  }
  ended->answer(outcome);
}

} // namespace weir::cluster

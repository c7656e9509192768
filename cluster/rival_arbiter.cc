#include "cluster/rival_arbiter.h"

#include <cstddef>
#include <utility>

#include "cluster/rival_primary.h"
#include "common/base/clock.h"
#include "common/base/log.h"

namespace weir::cluster {
namespace {

constexpr std::int64_t kRivalDrainMs = 1000;

} // namespace

RivalArbiter::RivalArbiter(shmem::Mapping& mapping, NodeTableWriter& nodes,
                           std::function<void()> publish, std::function<void(int)> check)
    : mapping_(mapping), nodes_(nodes), publish_(std::move(publish)), check_(std::move(check)) {}

void RivalArbiter::look(Policy policy) {
  const shmem::NodeView& view = nodes_.view();
  const std::vector<shmem::Observation> seen = nodes_.observations();
  const int found = policy == Policy::Ignore ? -1 : find_rival(view, seen);
  if (found != rival_) {
    end();
    rival_ = found;
  }
  if (!busy()) return;
  const shmem::Observation& primary = seen.at(static_cast<std::size_t>(view.primary));
  if (primary.asked_at_ms <= since_ms_ || primary.in_recovery != 0) return check_(view.primary);

  const bool primary_stays = policy == Policy::Detach || (policy == Policy::KeepIfFollowed &&
                                                          has_follower(view, seen, view.primary));
  if (primary_stays || !has_all_commits(seen.at(static_cast<std::size_t>(rival_)), primary))
    return detach();
  switch (phase_) {
  case Phase::Confirming:
    enter(Phase::Draining);
    nodes_.hold(true);
    publish_();
    held_epoch_ = view.epoch;
    break;
  case Phase::Draining:
    if (is_drained()) return enter(Phase::Verifying);
    if (primary.asked_at_ms - since_ms_ > kRivalDrainMs) detach();
    break;
  case Phase::Verifying: adopt(); break;
  }
}

void RivalArbiter::enter(Phase phase) {
  phase_ = phase;
  since_ms_ = monotonic_milliseconds(monotonic_now());
}

void RivalArbiter::end() {
  const bool held = phase_ != Phase::Confirming;
  rival_ = -1;
  enter(Phase::Confirming);
  if (!held) return;
  nodes_.hold(false);
  publish_();
}

bool RivalArbiter::is_drained() const {
  for (int slot = 0; slot < mapping_.children(); ++slot) {
    const shmem::ChildRow& row = mapping_.child_row(slot);
    if (row.pid != 0 && row.quiet_epoch.load(std::memory_order_acquire) < held_epoch_) return false;
  }
  return true;
}

void RivalArbiter::detach() {
  log::warning(
      "node {0} became writable while node {1}, the primary, was working, and may lack its "
      "commits. Node {0} is detached. Rebuild it as a standby, or make it the primary with "
      "\"pcp_promote_node {0}\"",
      rival_, nodes_.view().primary);
  nodes_.fence(rival_, "the check for a second primary");
  end();
  publish_();
}

void RivalArbiter::adopt() {
  log::warning("node {} was promoted outside pgweir and has all commits of node {}, so it replaces "
               "it as the primary",
               rival_, nodes_.view().primary);
  nodes_.overtaken(nodes_.view().primary);
  end();
}

} // namespace weir::cluster

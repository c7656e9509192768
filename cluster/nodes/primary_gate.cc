#include "cluster/nodes/primary_gate.h"

#include <algorithm>
#include <cstddef>

#include "common/base/log.h"

namespace weir::cluster {

// RivalArbiter decides on the servers that are writable beside a working primary.
std::vector<int> PrimaryGate::candidates(const ClusterSight& sight) const {
  std::vector<int> found;
  for (int id = 0; id < sight.view.count; ++id) {
    const shmem::Node& node = sight.view.at(id);
    const shmem::Observation& seen = sight.seen.at(static_cast<std::size_t>(id));
    const bool is_writable = seen.belief == shmem::Belief::Up && seen.in_recovery == 0;
    if (!is_writable || node.admin != shmem::NodeAdmin::Ready || node.overtaken()) continue;
    if (id == sight.view.primary && required_.is_of(seen)) return {};
    if (!chosen_.contains(id)) found.push_back(id);
  }
  return found;
}

PrimaryGate::Verdicts PrimaryGate::screen(ClusterSight sight, std::int64_t now_ms) {
  // A standby that has gone silent must not delay another tool's failover.
  constexpr std::int64_t kPatienceMs = 500;
  sight.required = required_;
  if (!awaits_own_check_) sight.required = required_ = raised(sight);
  const std::vector<int> nodes = candidates(sight);
  if (nodes.empty() || candidate_since_ms_ == 0) candidate_since_ms_ = nodes.empty() ? 0 : now_ms;
  sight.fresh_since_ms = now_ms - candidate_since_ms_ < kPatienceMs ? candidate_since_ms_ : 0;
  awaits_standbys_ = awaits_own_check_ = false;
  Verdicts verdicts;
  for (const int id : nodes) {
    const Fitness fitness = fitness_of(id, sight);
    awaits_standbys_ |= fitness == Fitness::AwaitsStandbys;
    awaits_own_check_ |= fitness == Fitness::AwaitsOwnCheck;
    // Taking it out for a moment would end the transactions of a primary that has just restarted.
    const bool stays = id == sight.view.primary && awaits_checks();
    if (fitness != Fitness::Fit && !stays)
      verdicts[id] = {fitness, unfit_reason(id, fitness, sight)};
  }
  return verdicts;
}

void PrimaryGate::on_primary(int node, const shmem::NodeView& view,
                             const std::vector<shmem::Observation>& seen) {
  const shmem::Observation& primary = seen.at(static_cast<std::size_t>(node));
  const bool is_tested = view.at(node).usable() && primary.in_recovery == 0 && !awaits_checks();
  if (!is_tested || primary.timeline == 0 || primary.lsn == 0) return;
  const bool was_chosen = chosen_.contains(node);
  if (view.successor.node < 0) chosen_.clear();
  if (required_.is_of(primary)) return;
  const bool was_promoted = primary.timeline > required_.timeline && primary.promoted_at_lsn != 0;
  const std::uint64_t fork = was_promoted ? primary.promoted_at_lsn : primary.lsn;
  const auto last = std::ranges::find_if(seen, [this](const shmem::Observation& one) {
    return one.in_recovery == 0 && required_.is_of(one);
  });
  if (!was_chosen && last != seen.end() && last->lsn > fork && primary.system == required_.system)
    log::warning("node {} lacks at least {} bytes of WAL that the old primary had not sent to any "
                 "standby. The commits in them are only on that server",
                 node, last->lsn - fork);
  const std::uint64_t kept = primary.system == required_.system ? std::min(required_.lsn, fork) : 0;
  required_ = {primary.system, primary.timeline, primary.started_at, kept};
}

} // namespace weir::cluster

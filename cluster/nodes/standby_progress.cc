#include "cluster/nodes/standby_progress.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace weir::cluster {
namespace {

using shmem::Observation;
using shmem::Receiver;

bool is_on_other_timeline(const Observation& standby, const Observation& primary) {
  return standby.timeline != 0 && primary.timeline != 0 && standby.timeline != primary.timeline;
}

// It has WAL from beyond the point where the primary's timeline forked, so it may show discarded
// rows.
bool has_diverged(const Observation& standby, const Observation& primary) {
  if (!is_on_other_timeline(standby, primary) || primary.lsn == 0) return false;
  const bool fork_is_known = standby.timeline < primary.timeline && primary.promoted_at_lsn != 0;
  return standby.lsn > (fork_is_known ? primary.promoted_at_lsn : primary.lsn);
}

// It has restored the primary's last complete segment, so no archive has more.
bool has_whole_archive(const Observation& standby, const Observation& primary) {
  constexpr std::uint64_t kUnfinishedRecord = 65536; // may continue in the next segment
  if (!standby.restores || standby.segment_bytes == 0) return false;
  const std::uint64_t boundary = primary.lsn - primary.lsn % standby.segment_bytes;
  return standby.lsn <= boundary && standby.lsn + kUnfinishedRecord >= boundary;
}

// A primary sends only the WAL that it has flushed.
bool lacks_available_wal(const Observation& standby, const Observation& primary) {
  const bool awaits_flush = standby.streams && primary.storage_wait_ms > 0;
  return standby.lsn != 0 && standby.lsn < primary.lsn && !awaits_flush &&
         !has_whole_archive(standby, primary);
}

void set_not_following(shmem::Node& node, bool is_behind, bool is_stranded) {
  if (is_behind && node.role == shmem::NodeRole::Standby) {
    node.exclusion = is_stranded ? shmem::Exclusion::Stranded : shmem::Exclusion::NotFollowing;
  } else if (node.not_following()) {
    node.exclusion = shmem::Exclusion::None;
  }
}

} // namespace

void StandbyProgress::enter(Standby& standby, State state, const Observation& seen) {
  standby.state = state;
  standby.since_ms = seen.asked_at_ms;
  standby.lsn = seen.lsn;
  standby.target = 0;
}

void StandbyProgress::notice_return(Standby& standby, const shmem::Node& node,
                                    const Observation& seen) {
  if (standby.port != node.port || standby.hostname.view() != node.hostname.view()) {
    standby = {};
    standby.port = node.port;
    standby.hostname = node.hostname;
  }
  const bool away = seen.gone || node.status == shmem::NodeStatus::Down || seen.in_recovery == 0;
  const bool restarted = standby.started_at != 0 && standby.started_at != seen.started_at;
  standby.started_at = seen.started_at;
  if (away || restarted) {
    // One that was known to be stale stays so, which matters if it returns without a primary.
    const bool stale = standby.state == State::Stalled || standby.state == State::OtherTimeline;
    enter(standby, stale && seen.in_recovery != 0 ? standby.state : State::Unproven, seen);
    if (away) standby.since_ms = 0;
  } else if (standby.state == State::Unseen && seen.asked_at_ms != 0) {
    enter(standby, seen.streams ? State::Following : State::Unproven, seen);
  } else if (standby.since_ms == 0) {
    enter(standby, standby.state, seen); // its first answer after the return
  }
}

bool StandbyProgress::has_shown_progress(const Standby& standby, const Observation& seen,
                                         const Observation& primary) {
  if (is_on_other_timeline(seen, primary)) return false;
  // Without positions, only a missing receiver speaks against it.
  if (seen.lsn == 0 || primary.lsn == 0) return seen.receiver != Receiver::None;
  const bool moved = seen.lsn > standby.lsn;
  // It could have had anything up to the target on its own disk.
  const bool has_new_wal = moved && standby.target != 0 && seen.lsn > standby.target;
  if (has_new_wal || has_whole_archive(seen, primary)) return true;
  // Having all WAL of an idle primary is not enough for a standby that is known not to stream.
  const bool caught_up = seen.lsn >= primary.lsn;
  if (seen.receiver == Receiver::Unknown) return caught_up;
  return seen.receiver == Receiver::Steady && (caught_up || moved);
}

void StandbyProgress::compare(Standby& standby, const Observation& seen,
                              const Observation& primary) {
  const bool other_timeline = is_on_other_timeline(seen, primary);
  const bool waited =
      std::min(seen.asked_at_ms, primary.asked_at_ms) - standby.since_ms >= kStallMs;
  // The grace period is for a standby that was seen to follow, and can still follow.
  const bool is_first_comparison = !std::exchange(standby.compared, true);
  if (standby.state == State::Following) {
    if (has_diverged(seen, primary) || (other_timeline && is_first_comparison))
      return enter(standby, State::OtherTimeline, seen);
    const bool stuck =
        other_timeline || (lacks_available_wal(seen, primary) && seen.lsn == standby.lsn);
    if (!stuck) return enter(standby, State::Following, seen);
    if (waited) enter(standby, other_timeline ? State::OtherTimeline : State::Stalled, seen);
    return;
  }
  if (standby.target == 0 && primary.asked_at_ms >= standby.since_ms) standby.target = primary.lsn;
  if (has_shown_progress(standby, seen, primary)) return enter(standby, State::Following, seen);
  if (other_timeline && waited) standby.state = State::OtherTimeline;
}

std::string_view StandbyProgress::reason(State state) {
  switch (state) {
  case State::Unproven:
    return "it gets no reads until it streams from the primary or catches up from an archive";
  case State::Stalled:
    return "it has stopped receiving WAL from the primary, and gets no reads until it continues";
  case State::OtherTimeline:
    return "it does not follow the new primary, so its data is stale and it gets no reads";
  case State::Unseen:
  case State::Following: break;
  }
  return {};
}

void StandbyProgress::apply(shmem::NodeView& view, const std::vector<Observation>& seen,
                            bool awaits_checks) {
  const auto count = static_cast<std::size_t>(view.count);
  const auto primary = static_cast<std::size_t>(view.primary);
  const bool has_primary = view.primary >= 0 && view.nodes.at(primary).usable();
  const bool primary_is_lost = view.primary < 0 && !awaits_checks;
  std::uint64_t newest_lsn = 0; // of the standbys that could serve reads
  for (std::size_t id = 0; id < count; ++id) {
    const shmem::Node& node = view.nodes.at(id);
    Standby& standby = standbys_.at(id);
    notice_return(standby, node, seen.at(id));
    if (node.role != shmem::NodeRole::Standby || node.status != shmem::NodeStatus::Up) continue;
    if (has_primary) {
      compare(standby, seen[id], seen.at(primary));
    } else if (standby.state == State::Following) {
      enter(standby, State::Following, seen[id]); // there is nothing to receive
    }
    if (node.usable() && (standby.state == State::Following || standby.state == State::Unproven))
      newest_lsn = std::max(newest_lsn, seen[id].lsn);
  }
  for (std::size_t id = 0; id < count; ++id) {
    shmem::Node& node = view.nodes.at(id);
    const State state = standbys_.at(id).state;
    // Without a primary a standby can prove nothing, and serves reads unless another has more.
    const bool excused = state == State::Unproven && primary_is_lost && seen[id].lsn >= newest_lsn;
    set_not_following(node, !reason(state).empty() && !excused, state == State::OtherTimeline);
    // A check that fails altogether is the cause, and keeps its own reason.
    if (node.not_following() && node.usable() && seen[id].answer == shmem::Answer::Ok)
      node.reason.assign(reason(state));
  }
}

} // namespace weir::cluster

#include "cluster/nodes/new_primary.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>

#include "cluster/nodes/rival_primary.h"
#include "cluster/synchronous/commit_proof.h"

namespace weir::cluster {
namespace {

using shmem::Belief;
using shmem::Observation;

const Observation& seen_of(const ClusterSight& sight, int id) {
  return sight.seen.at(static_cast<std::size_t>(id));
}

// A position at the end of a page can be inside a record, which a promotion discards.
std::uint64_t complete_lsn(const Observation& standby) {
  constexpr std::uint64_t kWalPageBytes = 8192;
  return standby.lsn % kWalPageBytes == 0 ? standby.replication.replayed : standby.lsn;
}

bool knows_timeline(const Observation& standby) {
  return standby.timeline != 0 && !standby.timeline_may_be_higher;
}

// The standbys whose WAL counts. The loss of what a fenced or stranded one has was accepted before.
std::vector<int> witnesses(const ClusterSight& sight, std::uint64_t system) {
  std::vector<int> found;
  for (int id = 0; id < sight.view.count; ++id) {
    const Observation& seen = seen_of(sight, id);
    const bool is_abandoned = sight.view.at(id).fenced() || sight.view.at(id).stranded() ||
                              (seen.timeline != 0 && seen.timeline < sight.required.timeline);
    if (seen.in_recovery == 1 && seen.system == system && !is_abandoned) found.push_back(id);
  }
  return found;
}

// Where its history leaves that of `timeline`. After a restart, only an upper bound is known.
std::uint64_t end_on(std::uint32_t timeline, const Observation& server) {
  const bool knows_fork = server.timeline > timeline && server.promoted_at_lsn != 0;
  return knows_fork ? server.promoted_at_lsn : server.lsn;
}

// A standby that may follow `server` counts only with what it had before the check of that server.
bool is_ahead(const Observation& standby, const Observation& server) {
  if (knows_timeline(standby) && standby.timeline < server.timeline)
    return complete_lsn(standby) > end_on(standby.timeline, server);
  return complete_lsn(standby) > server.lsn && standby.lsn_moved_at_ms < server.asked_at_ms;
}

bool may_have_more_wal(int node, const ClusterSight& sight) {
  const std::uint32_t timeline = seen_of(sight, node).timeline;
  return sight.fresh_since_ms != 0 && std::ranges::any_of(sight.seen, [&](const Observation& one) {
           const bool streamed_from_other =
               one.belief == Belief::Up && one.streams && one.timeline < timeline;
           const bool is_unchecked = one.port != 0 && one.belief == Belief::Unknown;
           return is_unchecked || (streamed_from_other && one.asked_at_ms < sight.fresh_since_ms);
         });
}

bool is_followed(int node, const ClusterSight& sight) {
  const Observation& server = seen_of(sight, node);
  return std::ranges::any_of(sight.seen, [&](const Observation& standby) {
    const bool fits = knows_timeline(standby) ? standby.timeline == server.timeline
                                              : !server.replication.downstream.view().empty();
    return standby.belief == Belief::Up && standby.streams && standby.system == server.system &&
           fits;
  });
}

// A node that may be the primary and has never told its role; -1: there is none.
int silent_node(const ClusterSight& sight) {
  for (int id = 0; id < sight.view.count; ++id) {
    const shmem::Node& node = sight.view.at(id);
    if (node.port != 0 && !node.detached() && seen_of(sight, id).in_recovery < 0) return id;
  }
  return -1;
}

// Fit if a standby that is ahead of the node still streams, so that the old primary still runs. One
// that the node turns away also seems to stream, for a moment of each attempt.
Fitness fitness_beside_old_primary(int node, const ClusterSight& sight) {
  Fitness fitness = Fitness::LacksWal;
  for (const int id : standbys_ahead_of(node, sight)) {
    const Observation& one = seen_of(sight, id);
    const bool is_on_old_timeline =
        knows_timeline(one) && one.timeline < seen_of(sight, node).timeline;
    if (one.belief != Belief::Up || !one.streams || !is_on_old_timeline) continue;
    // After an outage, an earlier check shows the primary that has stopped since.
    const bool is_fresh = node == sight.view.primary || one.asked_at_ms >= sight.fresh_since_ms;
    if (is_fresh && one.receiver == shmem::Receiver::Steady) return Fitness::Fit;
    fitness = Fitness::AwaitsStandbys;
  }
  return fitness;
}

// For a server that seems to lack the required WAL.
Fitness fitness_if_behind(const Observation& server, const RequiredWal& required) {
  const bool is_same_history = required.timeline == 0 || server.timeline == required.timeline;
  const bool may_be_sender = is_same_history && server.asked_at_ms <= required.seen_at_ms;
  return may_be_sender ? Fitness::AwaitsOwnCheck : Fitness::LacksWal;
}

Fitness fitness_without_record(int node, const ClusterSight& sight) {
  const Observation& server = seen_of(sight, node);
  // A standby that is ahead of a restored copy can still seem to stream from it.
  if (server.system == sight.required.system && server.lsn < sight.required.lsn)
    return fitness_if_behind(server, sight.required);
  if (is_followed(node, sight)) return Fitness::Fit;
  const Fitness beside_old = fitness_beside_old_primary(node, sight);
  if (!standbys_ahead_of(node, sight).empty() && beside_old != Fitness::Fit) return beside_old;
  return silent_node(sight) >= 0 ? Fitness::LacksEvidence : Fitness::Fit;
}

// The last primary may be on the other member's side of a partition. If it answers here, the
// standbys show which server is in use (rival_primary.h).
bool peer_may_disagree(int node, const ClusterSight& sight) {
  const bool is_change = seen_of(sight, node).timeline != sight.required.timeline;
  const bool last_answers = sight.last_primary != node && sight.view.has(sight.last_primary) &&
                            seen_of(sight, sight.last_primary).belief == Belief::Up;
  return sight.is_alone && is_change && !last_answers;
}

// Without a record: what the standbys have on the timeline of the only writable server.
RequiredWal wal_of_standbys(const ClusterSight& sight) {
  const auto is_writable = [](const Observation& one) {
    return one.belief == Belief::Up && one.in_recovery == 0;
  };
  if (std::ranges::count_if(sight.seen, is_writable) != 1) return {};
  const Observation& server = *std::ranges::find_if(sight.seen, is_writable);
  RequiredWal most{.system = server.system};
  for (const int id : witnesses(sight, server.system)) {
    const Observation& standby = seen_of(sight, id);
    if (standby.timeline != server.timeline || complete_lsn(standby) <= most.lsn) continue;
    most.lsn = complete_lsn(standby);
    most.seen_at_ms = standby.lsn_moved_at_ms;
  }
  return most;
}

} // namespace

RequiredWal raised(const ClusterSight& sight) {
  RequiredWal required = sight.required;
  if (required.timeline == 0) return wal_of_standbys(sight);
  if (required.system == 0) return required;
  const auto raise = [&required](std::uint64_t lsn, std::int64_t seen_at_ms) {
    if (lsn <= required.lsn) return;
    required.lsn = lsn;
    required.seen_at_ms = seen_at_ms;
  };
  for (const Observation& one : sight.seen) {
    if (one.in_recovery == 0 && required.is_of(one))
      raise(one.replication.confirmed_lsn, one.asked_at_ms);
  }
  for (const int id : witnesses(sight, required.system)) {
    const Observation& standby = seen_of(sight, id);
    if (knows_timeline(standby) && standby.timeline == required.timeline)
      raise(complete_lsn(standby), standby.lsn_moved_at_ms);
  }
  return required;
}

std::vector<int> standbys_ahead_of(int node, const ClusterSight& sight) {
  const Observation& server = seen_of(sight, node);
  std::vector<int> ahead = witnesses(sight, server.system);
  std::erase_if(ahead,
                [&](int id) { return server.lsn == 0 || !is_ahead(seen_of(sight, id), server); });
  return ahead;
}

Fitness fitness_of(int node, const ClusterSight& sight) {
  const Observation& server = seen_of(sight, node);
  const RequiredWal& required = sight.required;
  const bool has_patroni =
      sight.follows_patroni || std::ranges::any_of(sight.seen, [](const Observation& one) {
        return one.replication.has_patroni;
      });
  const bool has_positions = server.lsn != 0 && server.timeline != 0;
  if (has_patroni || !has_positions || sight.view.at(node).always_primary) return Fitness::Fit;
  if (required.timeline == 0) return fitness_without_record(node, sight);
  if (required.is_of(server)) return Fitness::Fit;
  // The nodes' vote decides between two clusters.
  if (required.system != server.system)
    return may_have_more_wal(node, sight) ? Fitness::AwaitsStandbys : Fitness::Fit;
  // Another tool has moved the node's address. No successor can keep up with a server that runs on.
  const Fitness beside_old = fitness_beside_old_primary(node, sight);
  if (node == sight.last_primary && !sight.is_alone && beside_old != Fitness::LacksWal)
    return beside_old;
  if (end_on(required.timeline, server) < required.lsn) return fitness_if_behind(server, required);
  if (!standbys_ahead_of(node, sight).empty()) return Fitness::LacksWal;
  if (peer_may_disagree(node, sight)) return Fitness::LacksPeer;
  return may_have_more_wal(node, sight) ? Fitness::AwaitsStandbys : Fitness::Fit;
}

std::string unfit_reason(int node, Fitness fitness, const ClusterSight& sight) {
  switch (fitness) {
  case Fitness::Fit: break;
  case Fitness::AwaitsStandbys:
  case Fitness::AwaitsOwnCheck: return std::string(kAwaitsChecksReason);
  case Fitness::LacksWal: return overtaken_reason(node);
  case Fitness::LacksEvidence:
    return fmt::format("it is writable, but node {} has not answered and may be a newer primary: "
                       "start that node, or run PROMOTE NODE {} FORCE",
                       silent_node(sight), node);
  case Fitness::LacksPeer:
    return fmt::format("it is writable, but the absent member may still use the old primary: "
                       "make sure that member is off, and run PROMOTE NODE {} FORCE",
                       node);
  }
  return {};
}

std::string promotion_loss(int node, const ClusterSight& sight) {
  const Observation& target = seen_of(sight, node);
  if (target.lsn == 0) return {};
  const auto is_silent = [](const Observation& one) {
    return one.port != 0 && one.in_recovery < 0;
  };
  if (sight.required.timeline == 0 && std::ranges::count_if(sight.seen, is_silent) > 1)
    return "no primary has been seen, and the silent nodes may have had a failover";
  if (knows_timeline(target) && target.timeline < sight.required.timeline)
    return "it has not followed the last primary";
  for (const int id : witnesses(sight, target.system)) {
    if (complete_lsn(seen_of(sight, id)) > target.lsn)
      return fmt::format("node {} has WAL that it lacks", id);
  }
  std::uint64_t acknowledged = sight.required.lsn;
  if (sight.view.has(sight.last_primary)) {
    const Observation& primary = seen_of(sight, sight.last_primary);
    if (const int silent = silent_confirmer(sight.seen, sight.last_primary); silent >= 0)
      return fmt::format("node {} is unavailable, and may alone have the latest commits", silent);
    const bool acknowledges_late = primary.storage_wait_ms > 0 ||
                                   (primary.synchronous && primary.replication.all_commits_wait());
    if (!acknowledges_late && sight.required.is_of(primary))
      acknowledged = std::max(acknowledged, primary.lsn);
  }
  if (acknowledged <= target.lsn) return {};
  return fmt::format("it lacks {} bytes of the primary's WAL", acknowledged - target.lsn);
}

} // namespace weir::cluster

#include "cluster/standbys/followers.h"

#include <algorithm>

#include "common/base/log.h"
#include "common/config/topology.h"

namespace weir::cluster {
namespace {

constexpr Milliseconds kRepointLimit{30000};
// A standby has this long to follow by itself. Attempts then become rarer, up to the longest pause.
constexpr Monotonic::duration kFollowGrace = std::chrono::seconds(5);
constexpr Monotonic::duration kLongestRepointPause = std::chrono::minutes(5);

} // namespace

void Followers::repoint(NodeId primary, NodeId replaced, bool requested) {
  failed_.clear();
  if (cluster_.has_script(NodeEvent::Follow)) return run_script(primary, replaced);
  const bool repoints = config::repoints_standbys(cluster_.config());
  if (!requested && (!repoints || cluster_.managed_by_patroni())) return;
  std::vector<int> standbys;
  for (int id = 0; id < cluster_.view().count; ++id) {
    const shmem::Node& node = cluster_.view().at(id);
    const bool is_standby =
        node.role == shmem::NodeRole::Standby && node.status == shmem::NodeStatus::Up;
    if (is_standby && id != primary.number()) standbys.push_back(id);
  }
  start(primary.number(), standbys);
}

void Followers::run_script(NodeId primary, NodeId replaced) {
  // As in Pgpool-II, also for the old primary and for nodes that are down.
  for (int id = 0; id < cluster_.view().count; ++id) {
    if (id == primary.number() || cluster_.view().at(id).status == shmem::NodeStatus::Unused)
      continue;
    const NodeChange change{id, primary.number(), replaced.number(), replaced.number()};
    ++scripts_running_;
    cluster_.scripts.run(NodeEvent::Follow, change, cluster_.config(),
                         [this, id](const Status& ended) {
                           if (!ended) failed_.push_back(id);
                           if (--scripts_running_ == 0) cluster_.host.update_soon();
                         });
  }
}

void Followers::start(int primary, const std::vector<int>& standbys) {
  failed_.clear();
  const auto report = [this, primary](const std::vector<Repointing::Outcome>& outcomes) {
    for (const auto& [node, status] : outcomes) {
      if (status) {
        shmem::Observation seen;
        cluster_.host.mapping.observations().read(node, seen);
        const char* outcome = "now follows";
        if (seen.replication.follows_late())
          outcome = "has its replay delayed or paused, and will later follow";
        if (!seen.replication.can_replay())
          outcome = "cannot replay (see SHOW POOL_FAILOVER), and so cannot yet follow";
        log::info("node {} {} node {}", node, outcome, primary);
      } else {
        failed_.push_back(node);
        log::warning("could not make node {} follow node {}: {}", node, primary,
                     status.error().one_line());
      }
    }
    cluster_.host.loop.destroy_later(std::move(repointing_));
    cluster_.host.update_soon();
  };
  repointing_ = std::make_unique<Repointing>(cluster_, primary, standbys, kRepointLimit, report);
}

void Followers::repoint_latecomers(bool settled) {
  const bool is_our_job = cluster_.coordinator->leads() &&
                          config::repoints_standbys(cluster_.config()) &&
                          !cluster_.managed_by_patroni() && !cluster_.has_script(NodeEvent::Follow);
  const bool paused = cluster_.failover_mode() == shmem::FailoverMode::Paused;
  if (!settled || !is_our_job || paused) return latecomers_.clear();
  const std::vector<int> behind = left_behind(cluster_.view(), cluster_.nodes.observations());
  std::erase_if(latecomers_,
                [&](const auto& one) { return std::ranges::count(behind, one.first) == 0; });
  const Monotonic now = monotonic_now();
  std::vector<int> due;
  for (const int id : behind) {
    Latecomer& late = latecomers_.try_emplace(id, Latecomer{now, now + kFollowGrace}).first->second;
    if (now < late.due || repointing_ != nullptr) continue;
    late.due = now + std::clamp((now - late.since) / 4, kFollowGrace, kLongestRepointPause);
    due.push_back(id);
  }
  if (!due.empty()) start(cluster_.view().primary, due);
}

} // namespace weir::cluster

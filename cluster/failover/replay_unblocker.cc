#include "cluster/failover/replay_unblocker.h"

#include "cluster/server_setting.h"
#include "common/base/log.h"
#include "common/base/session_sql.h"

namespace weir::cluster {
namespace {

constexpr Milliseconds kUnblockPause{100};
constexpr Milliseconds kPauseAtObstacle{1000};

// The second column is NULL for a session that the role may not terminate.
std::string terminate_blockers_sql() {
  return fmt::format("{}SELECT name, CASE WHEN {} THEN pg_terminate_backend(pid) END "
                     "FROM blockers ORDER BY xact_start",
                     with_replay_blockers(), may_terminate_sql("usesysid"));
}

} // namespace

// Once it is the primary.
bool ReplayUnblocker::commits_wait_on(NodeId standby) const {
  return cluster_.synchronous_mode() != SynchronousMode::Off ||
         cluster_.nodes.observations().at(standby.index()).synchronous;
}

// After a failover, the other standbys can follow when their reports have ended, unless commits
// need them.
std::vector<int> ReplayUnblocker::awaited_standbys(const ChangeState& change) const {
  if (change.step < ChangeStep::Following || change.step > ChangeStep::Repointing) return {};
  const NodeId next = change.step == ChangeStep::Repointing ? change.primary : change.target;
  if (!cluster_.view().has(next.number())) return {};
  const bool awaits_all = change.kind == ChangeKind::Switchover || commits_wait_on(next);
  std::vector<int> nodes;
  for (const Replica& standby : cluster_.layout().replicas) {
    const bool follows_now =
        cluster_.view().at(standby.node).usable() && !standby.facts.follows_late();
    if (standby.node == next.number() || (awaits_all && follows_now)) nodes.push_back(standby.node);
  }
  return nodes;
}

std::string ReplayUnblocker::objection(const ChangeState& change) const {
  if (change.step != ChangeStep::Following && change.step != ChangeStep::Cascading) return {};
  for (const auto& [node, standby] : standbys_) {
    const bool is_needed = node == change.target.number() || commits_wait_on(change.target);
    if (is_needed && standby.failed_attempts > 1)
      return fmt::format("the switchover is canceled, because the replay of node {} waits for {}",
                         node, standby.obstacle);
  }
  return {};
}

void ReplayUnblocker::update(const ChangeState& change) {
  const std::vector<int> awaited = awaited_standbys(change);
  std::erase_if(standbys_, [&](auto& one) { return std::ranges::count(awaited, one.first) == 0; });
  if (awaited.empty()) return;
  const std::vector<shmem::Observation> seen = cluster_.nodes.observations();
  for (const int node : awaited) {
    const bool is_blocked = seen.at(static_cast<std::size_t>(node)).blocked_replay.active;
    if (is_blocked && !standbys_.contains(node)) standbys_[node].query = cluster_.new_query(node);
  }
  for (auto& [node, standby] : standbys_) {
    if (!standby.query->busy() && monotonic_now() >= standby.next_at)
      terminate_blockers(node, standby);
  }
}

void ReplayUnblocker::terminate_blockers(int node, Standby& standby) {
  const auto answered = [node, &standby](const Result<SqlRows>& rows) {
    std::string obstacle;
    if (!rows) obstacle = "a session, which could not be terminated: " + rows.error().one_line();
    for (const SqlRow& row : rows.value_or(SqlRows())) {
      const std::string& name = cell_text(row);
      if (cell_text(row, 1) == "t" && standby.terminated.insert(name).second)
        log::warning(
            "node {}: terminated {}, because a change of the primary waits for replay there", node,
            name);
      if (cell_text(row, 1).empty() && obstacle.empty())
        obstacle = name + ", which pgweir's role may not terminate. End that session";
    }
    standby.next_at = monotonic_now() + (obstacle.empty() ? kUnblockPause : kPauseAtObstacle);
    set_obstacle(node, standby, std::move(obstacle));
  };
  standby.query->ask(terminate_blockers_sql(), kStatementLimit, answered);
}

void ReplayUnblocker::set_obstacle(int node, Standby& standby, std::string obstacle) {
  if (!obstacle.empty() && obstacle != standby.obstacle)
    log::warning("node {}: its replay waits for {}", node, obstacle);
  standby.failed_attempts = obstacle.empty() ? 0 : standby.failed_attempts + 1;
  standby.obstacle = std::move(obstacle);
}

std::string ReplayUnblocker::obstacle(int node) const {
  const auto standby = standbys_.find(node);
  return standby != standbys_.end() ? standby->second.obstacle : "";
}

} // namespace weir::cluster

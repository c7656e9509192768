#include "cluster/failover/promotion_readiness.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "cluster/failover/rights.h"
#include "cluster/failover/standby_report.h"
#include "common/base/log.h"

namespace weir::cluster {
namespace {

constexpr std::int64_t kRehearsalPeriodMs = 10000;
constexpr std::int64_t kRehearsalRetryMs = 2000;
constexpr Milliseconds kRehearsalLimit{5000};
constexpr std::int64_t kCheckRoundMs = 2000; // every node is checked within this time
constexpr std::int64_t kStaleCheckMs = 5000;

// Why this standby could not be promoted; empty if it could.
std::string obstacle_of(int id, const shmem::NodeView& view,
                        const std::vector<shmem::Observation>& seen, const ReadinessFacts& facts,
                        const FailoverPolicy& policy) {
  const auto index = static_cast<std::size_t>(id);
  const shmem::Node& node = view.nodes.at(index);
  const shmem::Observation& standby = seen.at(index);
  shmem::Observation primary = seen.at(static_cast<std::size_t>(facts.primary));
  primary.lsn = facts.primary_lsn;
  if (node.admin != shmem::NodeAdmin::Ready) return "is detached";
  if (node.drain.active()) return "is drained";
  if (node.status != shmem::NodeStatus::Up) return "is not up";
  if (node.role != shmem::NodeRole::Standby) return "is not known to be a standby";
  if (!standby.replication.can_replay())
    return std::string(standby.replication.replay_obstacle.view());
  if (standby.replication.is_delayed()) return "is delayed by recovery_min_apply_delay";
  if (standby.replication.has_recovery_target) return "has a recovery target";
  if (policy.is_strict && !standby.replication.allows_alter_system)
    return "has allow_alter_system = off, so it cannot get its list of synchronous standbys";
  if (index < policy.priorities.size() && policy.priorities[index] == 0)
    return std::ranges::count(policy.discovered, id) > 0
               ? "was discovered, and backend_discovery_promote is off"
               : "has promotion priority 0";
  if (const auto error = facts.errors.find(id); error != facts.errors.end()) return error->second;
  if (policy.synchronous && primary.replication.all_commits_wait()) return {}; // the proof decides
  if (node.not_following() || had_stopped(standby, primary))
    return "does not stream from the primary";
  if (policy.max_lag > 0 && primary.lsn > standby.lsn + policy.max_lag)
    return "lags by more than promote_max_lag";
  return {};
}

// Empty if one of the `candidates` would lose nothing, and has every commit that it needs.
std::string loss_obstacle(const std::vector<int>& candidates, const shmem::NodeView& view,
                          const std::vector<shmem::Observation>& seen, const ReadinessFacts& facts,
                          const FailoverPolicy& policy) {
  const auto loss_with = [&](int id) {
    return failover_loss(seen, {.lost = facts.primary}, id, policy);
  };
  const auto is_lossless = [&](int id) { return loss_with(id).empty(); };
  if (!policy.by_command && std::ranges::none_of(candidates, is_lossless))
    return loss_with(candidates.front());
  if (!policy.synchronous || view.primary < 0) return {};
  std::string gap = proof_for(seen, {view.primary, 0, 0, {}}, *policy.synchronous).gap;
  if (gap.empty() || facts.synchronous_problem.empty()) return gap;
  return "synchronous_mode does not work: " + facts.synchronous_problem;
}

} // namespace

std::string promotion_obstacle(const shmem::NodeView& view,
                               const std::vector<shmem::Observation>& seen,
                               const ReadinessFacts& facts, const FailoverPolicy& policy) {
  if (!view.has(facts.primary)) return "no primary has been seen; see reason in SHOW POOL_NODES";
  if (view.at(facts.primary).always_primary &&
      seen.at(static_cast<std::size_t>(facts.primary)).is_known_standby())
    return fmt::format("node {} has the flag ALWAYS_PRIMARY, but is a standby", facts.primary);
  if (!view.at(facts.primary).allow_to_failover)
    return fmt::format("node {} has the flag DISALLOW_TO_FAILOVER", facts.primary);
  std::string obstacles;
  std::vector<int> candidates;
  for (int id = 0; id < view.count; ++id) {
    if (id == facts.primary || view.at(id).status == shmem::NodeStatus::Unused) continue;
    const std::string obstacle = obstacle_of(id, view, seen, facts, policy);
    // A failover waits for the position of every standby that is up, because it may be the best.
    const shmem::Observation& standby = seen.at(static_cast<std::size_t>(id));
    const bool awaited = view.at(id).usable() && view.at(id).role == shmem::NodeRole::Standby &&
                         !view.at(id).not_following();
    if (awaited && facts.now_ms - standby.asked_at_ms > kStaleCheckMs)
      return fmt::format("the WAL position of node {} is unknown: {}", id, standby.text.view());
    if (obstacle.empty()) candidates.push_back(id);
    obstacles += fmt::format("{} node {} {}", obstacles.empty() ? ":" : ";", id, obstacle);
  }
  if (candidates.empty()) return "no standby can be promoted" + obstacles;
  return loss_obstacle(candidates, view, seen, facts, policy);
}

std::string PromotionReadiness::look(int primary, bool by_command,
                                     std::string synchronous_problem) {
  facts_.synchronous_problem = std::move(synchronous_problem);
  const shmem::NodeView& view = cluster_.view();
  const std::vector<shmem::Observation> seen = cluster_.nodes.observations();
  facts_.now_ms = monotonic_milliseconds(monotonic_now());
  if (std::exchange(facts_.primary, primary) != primary) facts_.primary_lsn = next_lsn_ = 0;
  if (view.has(primary) && facts_.now_ms >= next_lsn_ms_) {
    facts_.primary_lsn = std::exchange(next_lsn_, seen.at(static_cast<std::size_t>(primary)).lsn);
    next_lsn_ms_ = facts_.now_ms + kCheckRoundMs;
  }
  for (int id = 0; id < view.count; ++id) {
    const shmem::Node& node = view.at(id);
    if (!node.usable() || node.role != shmem::NodeRole::Standby) {
      rehearsals_.erase(id);
      facts_.errors.erase(id);
      continue;
    }
    Rehearsal& rehearsal = rehearsals_[id];
    const shmem::Answer check = seen.at(static_cast<std::size_t>(id)).answer;
    if (std::exchange(rehearsal.last_check, check) != check) rehearsal.due_ms = 0;
    if (rehearsal.query == nullptr && facts_.now_ms >= rehearsal.due_ms) rehearse(id, by_command);
  }
  return promotion_obstacle(view, seen, facts_, cluster_.failover_policy());
}

void PromotionReadiness::rehearse(int node, bool by_command) {
  std::unique_ptr<ServerQuery>& query = rehearsals_.at(node).query;
  query = cluster_.new_query(node, security::ServiceRole::Monitor);
  ask_standby(*query, kRehearsalLimit, [this, node, by_command](const Result<SqlRows>& rows) {
    if (!rows) return finish(node, "cannot be queried: " + rows.error().one_line());
    if (rows->empty()) return finish(node, "does not show its WAL receiver: grant pg_monitor");
    by_command ? finish(node, {}) : check_privilege(node);
  });
}

void PromotionReadiness::check_privilege(int node) {
  const ServerLogin login = cluster_.login(node);
  std::unique_ptr<ServerQuery>& query = rehearsals_.at(node).query;
  query = std::make_unique<ServerQuery>(cluster_.host.loop, login);
  query->ask("SELECT 1 WHERE pg_catalog.has_function_privilege("
             "'pg_catalog.pg_promote(boolean, integer)', 'EXECUTE')",
             kRehearsalLimit, [this, node, user = login.user](const Result<SqlRows>& rows) {
               if (!rows) return finish(node, "cannot be queried: " + rows.error().one_line());
               check_other_rights(
                   node,
                   rows->empty() ? fmt::format("does not let \"{}\" call pg_promote()", user) : "");
             });
}

// The promotion itself needs none of them, so a failure of this query is no obstacle.
void PromotionReadiness::check_other_rights(int node, const std::string& obstacle) {
  rehearsals_.at(node).query->ask(
      kRightsQuery, kRehearsalLimit, [this, node, obstacle](const Result<SqlRows>& rows) {
        const std::string missing = rights_in(rows).transform(cluster::missing_rights).value_or("");
        // Roles are the same on all nodes, so once is enough.
        if (!missing.empty() && std::exchange(logged_rights_, missing) != missing)
          log::warning("{}", missing);
        finish(node, obstacle, obstacle.empty() ? missing : "");
      });
}

std::string PromotionReadiness::missing_rights() const {
  for (const auto& [node, rehearsal] : rehearsals_) {
    if (!rehearsal.missing_rights.empty()) return rehearsal.missing_rights;
  }
  return {};
}

void PromotionReadiness::finish(int node, std::string error, std::string missing_rights) {
  Rehearsal& rehearsal = rehearsals_.at(node);
  rehearsal.missing_rights = std::move(missing_rights);
  rehearsal.due_ms = monotonic_milliseconds(monotonic_now()) +
                     (error.empty() ? kRehearsalPeriodMs : kRehearsalRetryMs);
  facts_.errors.erase(node);
  if (!error.empty()) facts_.errors.emplace(node, std::move(error));
  rehearsal.query.reset();
}

} // namespace weir::cluster

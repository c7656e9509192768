#include "cluster/failover/failover_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <optional>
#include <tuple>

#include "cluster/standbys/repoint.h"
#include "common/base/lsn.h"

namespace weir::cluster {
namespace {

using shmem::Node;
using shmem::NodeAdmin;
using shmem::NodeRole;
using shmem::NodeStatus;
using shmem::Observation;
using Verdict = FailoverPlan::Verdict;

FailoverPlan nothing(std::string reason) {
  return {Verdict::Nothing, -1, std::move(reason)};
}
FailoverPlan wait(std::string reason) {
  return {Verdict::Wait, -1, std::move(reason)};
}

struct Standby {
  int id;
  std::uint32_t timeline;
  std::uint64_t lsn;
  std::int64_t priority;
  std::uint64_t replayed;
};

bool better(const Standby& a, const Standby& b) {
  return std::tuple(b.timeline, b.lsn, b.priority, b.replayed, a.id) <
         std::tuple(a.timeline, a.lsn, a.priority, a.replayed, b.id);
}

bool lacks(const Standby& a, const Standby& b) {
  return std::tuple(a.timeline, a.lsn) < std::tuple(b.timeline, b.lsn);
}

// A promotion would end the purpose of a delayed standby, would stop at a recovery target, and
// would shut down a standby that cannot replay.
Standby standby_of(int id, const Observation& seen, const FailoverPolicy& policy) {
  const auto index = static_cast<std::size_t>(id);
  const std::int64_t priority = index < policy.priorities.size() ? policy.priorities[index] : 1;
  return {id, seen.timeline, seen.lsn, seen.replication.may_be_promoted() ? priority : 0,
          seen.replication.replayed};
}

// These have all followed the lost primary, so an unknown timeline is not an earlier one.
void assume_latest_timeline(std::vector<Standby>& standbys,
                            const std::vector<Observation>& observations) {
  std::uint32_t latest = 0;
  for (const Standby& standby : standbys) latest = std::max(latest, standby.timeline);
  for (Standby& standby : standbys) {
    const Observation& seen = observations.at(static_cast<std::size_t>(standby.id));
    if (seen.timeline == 0 || seen.timeline_may_be_higher) standby.timeline = latest;
  }
}

bool contains(const std::vector<int>& list, int id) {
  return std::find(list.begin(), list.end(), id) != list.end();
}

// Who was told to become the primary, and may still do so.
std::optional<FailoverPlan> go_on(const shmem::NodeView& view, const FailoverFacts& facts) {
  for (const int id : facts.told) {
    if (!view.has(id) || id == facts.lost || contains(facts.excluded, id)) continue;
    const Node& node = view.at(id);
    if (node.admin != NodeAdmin::Ready || node.status == NodeStatus::Down ||
        node.status == NodeStatus::Unused)
      continue;
    if (node.status != NodeStatus::Up)
      return wait(fmt::format(
          "the promotion of node {} was already requested, and its health checks are failing", id));
    return FailoverPlan{Verdict::Promote, id,
                        "an earlier attempt to promote it may still be in progress"};
  }
  return std::nullopt;
}

// A standby that is down, and of which it is not known that it was so before the primary wrote its
// last; -1: none.
int may_have_confirmed(const shmem::NodeView& view, const std::vector<Observation>& observations,
                       const FailoverFacts& facts) {
  constexpr std::int64_t kBetweenLooksMs = 2000;
  const std::int64_t last = observations.at(static_cast<std::size_t>(facts.lost)).asked_at_ms;
  for (int id = 0; id < view.count; ++id) {
    const Node& node = view.at(id);
    const std::int64_t asked = observations.at(static_cast<std::size_t>(id)).asked_at_ms;
    if (node.status != NodeStatus::Down || node.admin != NodeAdmin::Ready ||
        node.role == NodeRole::Primary || contains(facts.told, id))
      continue;
    if (asked == 0 || asked + kBetweenLooksMs > last) return id;
  }
  return -1;
}

bool was_streaming(const Node& node, const Observation& seen, const LastPrimary& last) {
  return seen.system == last.system &&
         std::ranges::find(last.standbys, server_name(node)) != last.standbys.end();
}

// Why the stored record of a primary that has not answered since the start does not suffice.
std::optional<FailoverPlan> doubt_of_record(const shmem::NodeView& view,
                                            const std::vector<Observation>& observations,
                                            const FailoverFacts& facts) {
  if (!facts.stored || facts.stored->server != server_name(view.at(facts.lost)))
    return nothing(fmt::format(
        "node {} has never responded at its current address, or has refused the check user; check backend_hostnameN, backend_portN and that login, or run PROMOTE NODE",
        facts.lost));
  for (int id = 0; id < view.count; ++id) {
    const Node& node = view.at(id);
    if (!node.fenced() &&
        observations.at(static_cast<std::size_t>(id)).timeline > facts.stored->timeline)
      return nothing(
          fmt::format("node {} is on a later timeline than node {}, so a newer primary may exist",
                      id, facts.lost));
    if (facts.stored->synchronous && node.status != NodeStatus::Up &&
        std::ranges::count(facts.stored->standbys, server_name(node)) > 0)
      return nothing(fmt::format("node {} is unavailable, and may be the only "
                                 "synchronous standby that has the latest commits",
                                 id));
  }
  return std::nullopt;
}

struct Candidates {
  std::vector<Standby> healthy;
  std::vector<Standby> others; // known, but not to be promoted
};

// Returns a plan if there is nothing to choose from yet.
std::optional<FailoverPlan> find_candidates(const shmem::NodeView& view,
                                            const std::vector<Observation>& observations,
                                            const FailoverFacts& facts,
                                            const FailoverPolicy& policy, Candidates& found) {
  const auto seen = [&](int id) -> const Observation& {
    return observations.at(static_cast<std::size_t>(id));
  };
  auto& [healthy, others] = found;
  const Observation& before = seen(facts.lost);
  const bool from_record = before.asked_at_ms == 0;
  if (auto doubt = from_record ? doubt_of_record(view, observations, facts) : std::nullopt)
    return *doubt;
  int stopped = -1;    // a standby that is left out since it had stopped streaming
  bool barred = false; // one is well, but never promoted
  for (int id = 0; id < view.count; ++id) {
    if (id == facts.lost || view.at(id).role != NodeRole::Standby ||
        view.at(id).status == NodeStatus::Unused)
      continue;
    const Standby standby = standby_of(id, seen(id), policy);
    const bool excluded = contains(facts.excluded, id) || standby.priority == 0 ||
                          view.at(id).not_following() || view.at(id).drain.active();
    if (view.at(id).not_following() && view.at(id).usable()) stopped = id;
    barred = barred || (standby.priority == 0 && view.at(id).usable());
    if (excluded || view.at(id).admin != NodeAdmin::Ready || view.at(id).status != NodeStatus::Up) {
      // Who is in doubt may be the best, and a verdict comes soon.
      if (!excluded && view.at(id).admin == NodeAdmin::Ready &&
          view.at(id).status == NodeStatus::Suspect && before.synchronous) {
        return wait(fmt::format("node {} does not respond, and may be the only "
                                "synchronous standby that has the latest commits",
                                id));
      }
      if (standby.lsn != 0) others.push_back(standby);
      continue;
    }
    if (seen(id).asked_at_ms < facts.fresh_since_ms)
      return wait(fmt::format("the WAL position of node {} is not known yet", id));
    if (stopped_before_loss(view, observations, facts, id)) {
      stopped = id;
      others.push_back(standby);
      continue;
    }
    healthy.push_back(standby);
  }
  assume_latest_timeline(healthy, observations);
  if (healthy.empty() && stopped >= 0)
    return nothing(fmt::format(
        "node {0} had stopped streaming before the primary was lost, and may lack "
        "acknowledged writes. Start the old primary, or accept the loss with PROMOTE NODE {0} FORCE",
        stopped));
  if (healthy.empty() && barred)
    return nothing(
        "every healthy standby has backend_promote_priorityN = 0, is delayed, has a recovery target, "
        "cannot replay, or was discovered while backend_discovery_promote is off. "
        "See SHOW POOL_FAILOVER, or start the old primary");
  if (healthy.empty())
    return nothing(facts.excluded.empty() ? "there is no healthy standby"
                                          : "no other standby can be promoted");
  return std::nullopt;
}

// A lower bound for the position of a primary that has not answered since pgweir's start.
std::uint64_t highest_position(const std::vector<Standby>& standbys, std::uint32_t timeline) {
  std::uint64_t highest = 0;
  for (const Standby& standby : standbys) {
    if (standby.timeline == timeline) highest = std::max(highest, standby.lsn);
  }
  return highest;
}

FailoverPlan choose(const shmem::NodeView& view, const std::vector<Observation>& observations,
                    const FailoverFacts& facts, const FailoverPolicy& policy,
                    const Candidates& candidates) {
  const auto& [healthy, others] = candidates;
  const Observation& before = observations.at(static_cast<std::size_t>(facts.lost));
  const Standby best = *std::min_element(healthy.begin(), healthy.end(), better);
  const auto ahead = std::find_if(others.begin(), others.end(),
                                  [&](const Standby& other) { return lacks(best, other); });
  if (before.synchronous && ahead != others.end()) {
    return nothing(fmt::format("node {} has WAL up to {}, but node {} had WAL up to {}, "
                               "so a promotion could lose acknowledged commits",
                               best.id, format_lsn(best.lsn), ahead->id, format_lsn(ahead->lsn)));
  }
  if (before.synchronous && best.lsn < facts.floor) {
    return nothing(fmt::format("node {} has WAL up to {}, but the previous candidate had WAL up "
                               "to {}, so a promotion could lose acknowledged commits",
                               best.id, format_lsn(best.lsn), format_lsn(facts.floor)));
  }
  const std::uint64_t reached =
      before.lsn != 0 ? before.lsn : highest_position(others, best.timeline);
  const std::uint64_t lag = reached > best.lsn ? reached - best.lsn : 0;
  if (const int away =
          before.synchronous && lag > 0 ? may_have_confirmed(view, observations, facts) : -1;
      away >= 0) {
    return nothing(fmt::format("node {} lacks {} bytes of WAL that the unavailable node {} may "
                               "have, so a promotion could lose acknowledged commits",
                               best.id, lag, away));
  }
  if (const int silent = silent_confirmer(observations, facts.lost); silent >= 0)
    return nothing(fmt::format(
        "node {} is unavailable, and may be the only synchronous standby that has the latest "
        "commits. Start it or the old primary, or accept the loss with PROMOTE NODE n FORCE",
        silent));
  if (policy.max_lag > 0 && lag > policy.max_lag) {
    return nothing(fmt::format(
        "the best standby, node {}, lacks {} bytes of the primary's WAL, and "
        "promote_max_lag is {}. Start the old primary, or accept the loss with PROMOTE NODE n FORCE",
        best.id, lag, policy.max_lag));
  }
  return {
      Verdict::Promote, best.id,
      fmt::format(
          "this standby has WAL up to {} on timeline {}{}{}", format_lsn(best.lsn), best.timeline,
          lag > 0 ? fmt::format(", {} bytes behind the primary's last known position", lag)
                  : std::string(),
          ahead != others.end()
              ? fmt::format(
                    "; node {} has more WAL but cannot be promoted, and will have to be rebuilt",
                    ahead->id)
              : std::string())};
}

// With synchronous_mode. The proof replaces the estimates of find_candidates() and choose().
FailoverPlan choose_proven(const shmem::NodeView& view,
                           const std::vector<Observation>& observations, const FailoverFacts& facts,
                           const FailoverPolicy& policy, const CommitProof& proof) {
  constexpr const char* kRemedy =
      ". Start the missing servers, or accept the loss with PROMOTE NODE n FORCE";
  if (!proof.gap.empty()) return proof.is_pending ? wait(proof.gap) : nothing(proof.gap + kRemedy);
  const std::optional<FailoverPlan> begun = go_on(view, facts);
  if (begun && begun->verdict != Verdict::Promote) return *begun;
  std::vector<Standby> proven;
  int complete = -1; // a standby that has the WAL, but is not promoted automatically
  for (const Replica& replica : replicas_of(view, observations, policy)) {
    const Observation& seen = observations.at(static_cast<std::size_t>(replica.node));
    if (replica.status == NodeStatus::Up && proof.covers(seen)) complete = replica.node;
    if (!view.at(replica.node).usable()) continue;
    if (seen.timeline > proof.timeline)
      return nothing(
          fmt::format("node {} is on a later timeline than node {}, so a newer primary may exist",
                      replica.node, facts.lost));
    const bool is_eligible = begun ? replica.node == begun->candidate
                                   : replica.candidate && !contains(facts.excluded, replica.node);
    if (is_eligible && proof.covers(seen)) proven.push_back(standby_of(replica.node, seen, policy));
  }
  if (proven.empty()) {
    const std::string remedy =
        complete < 0
            ? kRemedy
            : fmt::format(". Node {0} has it; to use that node, run PROMOTE NODE {0}", complete);
    return nothing(fmt::format("no standby that can be promoted has the WAL up to {}{}",
                               format_lsn(proof.lsn), remedy));
  }
  const Standby best = *std::ranges::min_element(proven, better);
  return {Verdict::Promote, best.id,
          fmt::format("this standby has WAL up to {}, which includes every acknowledged commit",
                      format_lsn(best.lsn))};
}

FailoverPlan plan_by_wal(const shmem::NodeView& view, const std::vector<Observation>& observations,
                         const FailoverFacts& facts, const FailoverPolicy& policy) {
  if (view.primary >= 0) return nothing({});
  if (!view.has(facts.lost) || view.at(facts.lost).status == NodeStatus::Unused) {
    const auto may_have_primary = [](const Observation& seen) {
      return seen.belief != shmem::Belief::Up || seen.streams;
    };
    if (std::ranges::all_of(observations, may_have_primary) &&
        std::ranges::any_of(observations, &Observation::streams))
      return nothing(
          "no primary has been seen since pgweir started, but the standbys are connected to one. "
          "Check its backend_hostnameN and backend_portN, and the network to it");
    return nothing("no primary has been seen since pgweir started, so it is unknown which server "
                   "has the latest data. Start the primary, or run PROMOTE NODE n FORCE");
  }
  const Node& lost = view.at(facts.lost);
  if (lost.status != NodeStatus::Down)
    return wait(fmt::format("node {} is not known to be down", facts.lost));
  if (!lost.allow_to_failover)
    return nothing(fmt::format("node {} has the flag DISALLOW_TO_FAILOVER", facts.lost));

  if (policy.synchronous) {
    FailoverPlan plan = choose_proven(view, observations, facts, policy,
                                      proof_for(observations, facts, *policy.synchronous));
    // Commits that did not wait for a standby still need the limits below.
    const Observation& before = observations.at(static_cast<std::size_t>(facts.lost));
    // Every server has the settings of roles and databases.
    const auto has_lazy_commits = [](const Observation& one) {
      return one.belief == shmem::Belief::Up && !one.replication.lazy_commits.view().empty();
    };
    const bool opted_out = before.asked_at_ms != 0
                               ? !before.replication.all_commits_wait()
                               : std::ranges::any_of(observations, has_lazy_commits);
    if (plan.verdict != Verdict::Promote || !opted_out) return plan;
  }
  if (auto begun = go_on(view, facts)) return *begun;

  Candidates candidates;
  if (auto none = find_candidates(view, observations, facts, policy, candidates)) return *none;
  return choose(view, observations, facts, policy, candidates);
}

} // namespace

CommitProof proof_for(const std::vector<Observation>& observations, const FailoverFacts& facts,
                      const SynchronousSet& set) {
  const Observation& primary = observations.at(static_cast<std::size_t>(facts.lost));
  const std::uint32_t timeline =
      primary.timeline == 0 && facts.stored ? facts.stored->timeline : primary.timeline;
  CommitProof proof =
      prove_commits(set, timeline, observations, facts.fresh_since_ms, facts.failed);
  // A listed standby may have been restored from a backup since.
  proof.lsn = std::max({proof.lsn, primary.replication.confirmed_lsn, facts.stored_lsn});
  return proof;
}

Replicas replicas_of(const shmem::NodeView& view, const std::vector<Observation>& observations,
                     const FailoverPolicy& policy) {
  Replicas all;
  for (int id = 0; id < view.count; ++id) {
    const Node& node = view.at(id);
    if (node.role != NodeRole::Standby || node.status == NodeStatus::Unused) continue;
    const Observation& seen = observations.at(static_cast<std::size_t>(id));
    const bool in_service = node.admin == NodeAdmin::Ready && !node.drain.active();
    all.push_back({id, node.status == NodeStatus::Up && !node.not_following(),
                   in_service && standby_of(id, seen, policy).priority > 0, seen.replication,
                   node.drain.active(), node.status, Monotonic(Milliseconds(seen.asked_at_ms)),
                   seen.streams, wal_of(seen)});
    const auto site_of = [&](int of) { return policy.sites.at(static_cast<std::size_t>(of)); };
    if (std::ssize(policy.sites) < view.count) continue;
    all.back().site = site_of(id);
    all.back().is_local = view.primary >= 0 && site_of(id) == site_of(view.primary);
  }
  return all;
}

std::string server_name(const Node& node) {
  return fmt::format("{}:{}", node.hostname.view(), node.port);
}

bool was_disconnected(const Observation& standby, const Observation& primary) {
  return standby.disconnected_at_ms != 0 && standby.disconnected_at_ms < primary.asked_at_ms;
}

bool had_stopped(const Observation& standby, const Observation& primary) {
  constexpr std::int64_t kStalledMs = 2000;
  const bool could_send = primary.storage_wait_ms == 0; // it sends only what it has flushed
  return was_disconnected(standby, primary) ||
         (could_send && standby.lsn < primary.lsn && standby.lsn_moved_at_ms != 0 &&
          standby.lsn_moved_at_ms + kStalledMs < primary.asked_at_ms);
}

bool stopped_before_loss(const shmem::NodeView& view, const std::vector<Observation>& observations,
                         const FailoverFacts& facts, int standby) {
  const Observation& seen = observations.at(static_cast<std::size_t>(standby));
  const Observation& primary = observations.at(static_cast<std::size_t>(facts.lost));
  if (primary.asked_at_ms != 0) return had_stopped(seen, primary);
  return facts.stored && !was_streaming(view.at(standby), seen, *facts.stored);
}

LastPrimary last_primary(const shmem::NodeView& view,
                         const std::vector<Observation>& observations) {
  // When a site loses power, the last answers of its servers are this far apart.
  constexpr std::int64_t kSameMomentMs = 3000;
  const auto index = static_cast<std::size_t>(view.primary);
  const Observation& primary = observations.at(index);
  LastPrimary last{server_name(view.nodes.at(index)),
                   primary.timeline,
                   primary.system,
                   primary.synchronous,
                   {},
                   primary.started_at,
                   primary.replication.confirmed_lsn};
  last.logical_slots = primary.replication.logical_slots.view();
  for (std::size_t id = 0; id < observations.size(); ++id) {
    const Observation& seen = observations[id];
    if (seen.in_recovery == 1 && !was_disconnected(seen, primary) &&
        seen.asked_at_ms + kSameMomentMs > primary.asked_at_ms)
      last.standbys.push_back(server_name(view.nodes.at(id)));
  }
  return last;
}

std::string failover_loss(const std::vector<Observation>& observations, const FailoverFacts& facts,
                          int target, const FailoverPolicy& policy) {
  const shmem::ReplicationFacts& standby =
      observations.at(static_cast<std::size_t>(target)).replication;
  const Observation& lost = observations.at(static_cast<std::size_t>(facts.lost));
  shmem::ReplicationFacts primary = lost.replication;
  bool is_synchronous = policy.synchronous || lost.synchronous;
  if (lost.asked_at_ms == 0) {
    primary = standby; // it has the same subscriptions
    primary.logical_slots.assign(facts.stored ? facts.stored->logical_slots : "");
    is_synchronous |= facts.stored && facts.stored->synchronous;
  }
  return losses_text(
      unaccepted(failover_losses(primary, standby, is_synchronous), policy.accepted));
}

FailoverPlan plan_failover(const shmem::NodeView& view,
                           const std::vector<Observation>& observations, const FailoverFacts& facts,
                           const FailoverPolicy& policy) {
  FailoverFacts narrowed = facts;
  std::string first_loss;
  while (true) {
    FailoverPlan plan = plan_by_wal(view, observations, narrowed, policy);
    if (plan.verdict == Verdict::Nothing && !first_loss.empty()) return nothing(first_loss);
    const bool is_final = plan.verdict != Verdict::Promote || policy.by_command ||
                          contains(facts.told, plan.candidate);
    const std::string loss =
        is_final ? "" : failover_loss(observations, facts, plan.candidate, policy);
    if (loss.empty()) return plan;
    if (first_loss.empty())
      first_loss = fmt::format("{}; or run PROMOTE NODE {} FORCE", loss, plan.candidate);
    narrowed.excluded.push_back(plan.candidate);
  }
}

int successor(const shmem::NodeView& view, const std::vector<Observation>& observations,
              const FailoverPolicy& policy) {
  std::optional<Standby> best;
  for (int id = 0; id < view.count; ++id) {
    const Node& node = view.at(id);
    if (!node.usable() || node.role != NodeRole::Standby || !node.allow_to_failover ||
        node.not_following() || node.drain.active())
      continue;
    const Observation& seen = observations.at(static_cast<std::size_t>(id));
    const Standby standby = standby_of(id, seen, policy);
    if (standby.priority == 0) continue;
    if (!best || better(standby, *best)) best = standby;
  }
  return best ? best->id : -1;
}

std::vector<int> false_primaries(const shmem::NodeView& view,
                                 const std::vector<Observation>& observations) {
  std::vector<int> found;
  if (view.primary < 0) return found;
  const std::uint32_t timeline = observations.at(static_cast<std::size_t>(view.primary)).timeline;
  for (int id = 0; id < view.count; ++id) {
    const Node& node = view.at(id);
    const Observation& seen = observations.at(static_cast<std::size_t>(id));
    const bool writable = id != view.primary && node.admin == NodeAdmin::Ready &&
                          node.role == NodeRole::Primary && !node.always_primary;
    if (writable && seen.belief == shmem::Belief::Up && seen.timeline != 0 &&
        seen.timeline < timeline)
      found.push_back(id);
  }
  return found;
}

std::vector<int> left_behind(const shmem::NodeView& view,
                             const std::vector<Observation>& observations) {
  std::vector<int> found;
  const std::uint32_t timeline =
      view.primary >= 0 ? observations.at(static_cast<std::size_t>(view.primary)).timeline : 0;
  for (int id = 0; id < view.count; ++id) {
    const Node& node = view.at(id);
    const bool ours = node.admin == NodeAdmin::Ready || node.fenced();
    const Observation& seen = observations.at(static_cast<std::size_t>(id));
    const bool behind = seen.timeline < timeline && (seen.timeline != 0 || node.not_following());
    if (ours && node.status == NodeStatus::Up && node.role == NodeRole::Standby && behind)
      found.push_back(id);
  }
  return found;
}

std::vector<int> diverged(const shmem::NodeView& view,
                          const std::vector<Observation>& observations) {
  std::vector<int> found = left_behind(view, observations);
  std::erase_if(found, [&](int id) {
    const std::uint64_t fork =
        observations.at(static_cast<std::size_t>(view.primary)).promoted_at_lsn;
    return fork == 0 || !is_past_fork(observations.at(static_cast<std::size_t>(id)).lsn, fork);
  });
  return found;
}

bool may_rejoin(const shmem::NodeView& view, int id, const std::vector<Observation>& observations) {
  if (!view.has(id) || view.primary < 0 || view.primary == id) return false;
  const Node& node = view.at(id);
  const Observation& seen = observations.at(static_cast<std::size_t>(id));
  const std::uint32_t timeline = observations.at(static_cast<std::size_t>(view.primary)).timeline;
  // Where the timeline is hidden, the WAL positions decide (standby_progress.h).
  const bool follows = seen.timeline != 0
                           ? seen.streams && seen.timeline == timeline
                           : (seen.lsn != 0 || seen.failed_queries > 0) && !node.not_following();
  return node.fenced() && node.status == NodeStatus::Up && node.role == NodeRole::Standby &&
         follows;
}

bool was_chosen_outside(const shmem::NodeView& view, int id, int last,
                        const std::vector<Observation>& observations) {
  if (view.primary >= 0 || !view.has(last)) return false;
  const Observation& chosen = observations.at(static_cast<std::size_t>(id));
  const Observation& former = observations.at(static_cast<std::size_t>(last));
  const bool both_up = chosen.belief == shmem::Belief::Up && former.belief == shmem::Belief::Up;
  const bool follows = former.streams && former.timeline != 0 && former.timeline == chosen.timeline;
  return view.at(id).fenced() && both_up && chosen.in_recovery == 0 && follows;
}

bool is_unchanged(const shmem::NodeView& view, const std::vector<Observation>& observations,
                  int candidate, int lost) {
  if (view.primary >= 0 || !view.has(candidate) || !view.has(lost)) return false;
  const Observation& from = observations.at(static_cast<std::size_t>(lost));
  const Observation& to = observations.at(static_cast<std::size_t>(candidate));
  const bool well = from.belief == shmem::Belief::Up && to.belief == shmem::Belief::Up;
  return well && view.at(lost).fenced() && from.in_recovery == 0 && to.streams &&
         to.timeline == from.timeline;
}

} // namespace weir::cluster

#include "cluster/synchronous/replication_risks.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

namespace weir::cluster {
namespace {

SynchronousList list_in_effect(const shmem::ReplicationFacts& server) {
  return server.commits_wait ? parse_synchronous_list(server.synchronous_list.view())
                             : SynchronousList{};
}

std::ptrdiff_t confirmers_without(const ReplicationLayout& layout, const SynchronousList& list,
                                  int node) {
  return std::ranges::count_if(layout.replicas, [&](const Replica& other) {
    return other.node != node && other.up && list.matches(other.name());
  });
}

// In strict mode, no standby of the primary's site counts.
bool has_candidate_without(const ReplicationLayout& layout, int node) {
  return std::ranges::any_of(layout.replicas, [&](const Replica& other) {
    return other.node != node && other.up && other.candidate && !other.is_local;
  });
}

ChangeLosses losses_with(const ReplicationLayout& layout, const Replica& target) {
  const bool is_synchronous =
      layout.mode != SynchronousMode::Off || list_in_effect(layout.primary).required > 0;
  return failover_losses(layout.primary, target.facts, is_synchronous);
}

// Why pgweir cannot list or promote this standby, if the operator must change that.
std::string standby_fault(const ReplicationLayout& layout, const Replica& standby) {
  if (standby.facts.has_recovery_target)
    return fmt::format(
        "node {} has a recovery target, at which a promotion would end. Remove its recovery_target settings, and restart it",
        standby.node);
  if (!standby.facts.can_replay())
    return fmt::format("node {} {}", standby.node, standby.facts.replay_obstacle.view());
  if (layout.mode == SynchronousMode::Off || !standby.candidate) return {};
  const bool needs_name = !is_plain_standby_name(standby.name()) || standby.facts.has_other_name ||
                          std::ranges::count(layout.replicas, standby.name(), &Replica::name) > 1;
  if (needs_name && standby.facts.has_fixed_conninfo)
    return fmt::format(
        "node {} cannot be a synchronous standby. Add a distinct application_name to the primary_conninfo on its command line",
        standby.node);
  return {};
}

std::string commit_loss_cause(const ReplicationLayout& layout, const StandbyNames& proven) {
  if (!layout.primary.commits_wait) return "synchronous_commit is off or local on the primary";
  if (!layout.primary.all_commits_wait())
    return fmt::format("synchronous_commit is off or local for the {}",
                       layout.primary.lazy_commits.view());
  if (layout.mode != SynchronousMode::Off) {
    const bool has_standby = std::ranges::any_of(layout.replicas, [&](const Replica& standby) {
      return standby.up && standby.candidate && proven.contains(standby.name()) &&
             standby_fault(layout, standby).empty();
    });
    if (!has_standby) return "there is no synchronous standby, so none is promoted automatically";
    const bool lists_local = std::ranges::any_of(layout.replicas, [&](const Replica& standby) {
      return standby.is_local && proven.contains(standby.name());
    });
    return lists_local ? "a standby in the primary's site confirms commits, so the loss of that "
                         "site can lose them"
                       : "";
  }
  const SynchronousList list = list_in_effect(layout.primary);
  if (list.required == 0) return "replication is asynchronous; see synchronous_mode";
  if (layout.primary.confirming < 0)
    return "the synchronous standbys are unknown without pg_monitor";
  const auto known = std::ranges::count_if(layout.replicas, [&](const Replica& standby) {
    const bool confirms = list.matches(standby.name()) && !cascades(standby, layout.replicas);
    return standby.up && confirms && !standby.facts.has_recovery_target;
  });
  if (known == 0 || layout.primary.confirming - known >= list.required)
    return "the latest commits may be only on synchronous standbys that are not among the working nodes";
  return {};
}

} // namespace

std::string hang_after_promotion(ReplicationLayout layout, const Replica& target) {
  std::erase_if(layout.replicas, [](const Replica& other) { return other.facts.follows_late(); });
  for (Replica& other : layout.replicas) other.is_local = target.site && other.site == target.site;
  if (layout.mode == SynchronousMode::Strict && !has_candidate_without(layout, target.node))
    return fmt::format(
        "commits on node {} would wait after its promotion, because synchronous_mode is strict and no other standby would remain",
        target.node);
  const SynchronousList list = list_in_effect(target.facts);
  const auto remaining = confirmers_without(layout, list, target.node);
  if (layout.mode != SynchronousMode::Off || remaining >= list.required) return {};
  return fmt::format(
      "commits on node {} would wait after its promotion: its synchronous_standby_names ('{}') requires {} of "
      "the standbys, and {} would match. Change it there, or set synchronous_mode = on",
      target.node, target.facts.synchronous_list.view(), list.required, remaining);
}

std::vector<std::string> effects_of_promotion(const ReplicationLayout& layout,
                                              const Replica& target) {
  std::vector<std::string> losses;
  for (const Replica& standby : layout.replicas) {
    // pg_wal_replay_resume() would stop a standby that has paused for one of these causes.
    const bool has_own_cause = standby.facts.has_recovery_target || !standby.facts.can_replay();
    if (standby.facts.replay_paused && !has_own_cause)
      losses.push_back(fmt::format(
          "replay is paused on node {}, so it cannot catch up or follow a new primary until pg_wal_replay_resume(). "
          "Do not run that if its log reports insufficient parameter settings",
          standby.node));
  }
  const bool ends_synchrony =
      list_in_effect(layout.primary).required > 0 && list_in_effect(target.facts).required == 0;
  if (layout.mode == SynchronousMode::Off ? ends_synchrony : !target.facts.commits_wait)
    losses.push_back(fmt::format(
        "replication would be asynchronous with node {} as the primary, because of its {}",
        target.node,
        target.facts.commits_wait ? "empty synchronous_standby_names" : "synchronous_commit"));
  return losses;
}

std::string switchover_objection(const ReplicationLayout& layout, const Replica& target) {
  if (target.facts.has_recovery_target || !target.facts.can_replay())
    return standby_fault(layout, target);
  if (target.facts.is_delayed())
    return fmt::format(
        "writes would wait for the recovery_min_apply_delay of node {}. Reset it there first",
        target.node);
  return hang_after_promotion(layout, target);
}

FailoverRisks failover_risks(const ReplicationLayout& layout) {
  FailoverRisks risks;
  for (const Replica& target : layout.replicas) {
    if (std::string fault = standby_fault(layout, target); !fault.empty())
      risks.losses.push_back(std::move(fault));
    if (!target.up || !target.candidate) continue;
    if (risks.hang.empty()) risks.hang = hang_after_promotion(layout, target);
    std::vector<std::string> texts = effects_of_promotion(layout, target);
    for (ChangeLoss& loss : unaccepted(losses_with(layout, target), layout.accepted))
      texts.push_back(losses_text({std::move(loss)}));
    for (std::string& text : texts) {
      if (std::ranges::count(risks.losses, text) == 0) risks.losses.push_back(std::move(text));
    }
  }
  return risks;
}

std::string data_loss_cause(const ReplicationLayout& layout, const StandbyNames& proven) {
  if (std::string cause = commit_loss_cause(layout, proven); !cause.empty()) return cause;
  // A failover passes over a standby with a loss, unless that is accepted.
  std::string cause;
  bool has_lossless = false;
  for (const Replica& target : layout.replicas) {
    if (!target.up || !target.candidate) continue;
    const ChangeLosses losses = losses_with(layout, target);
    has_lossless |= losses.empty();
    if (losses.empty()) continue;
    if (unaccepted(losses, layout.accepted).empty()) return losses.front().what;
    cause = losses.front().what;
  }
  return has_lossless ? "" : cause;
}

std::string hang_without(ReplicationLayout layout, int node) {
  std::erase_if(layout.replicas,
                [node](const Replica& other) { return other.drained && other.node != node; });
  const auto replica = std::ranges::find(layout.replicas, node, &Replica::node);
  const SynchronousList list = list_in_effect(layout.primary);
  if (replica == layout.replicas.end() || !replica->up || !list.matches(replica->name())) return {};
  if (layout.mode == SynchronousMode::Strict)
    return has_candidate_without(layout, node)
               ? ""
               : "it is the last synchronous standby, and synchronous_mode is strict";
  if (confirmers_without(layout, list, node) >= list.required) return {};
  return fmt::format("the primary's synchronous_standby_names ('{}') requires it",
                     layout.primary.synchronous_list.view());
}

bool lacks_confirmers(const shmem::ReplicationFacts& primary) {
  return primary.confirming >= 0 && primary.confirming < list_in_effect(primary).required;
}

std::string blocked_commits_text(const ReplicationLayout& layout) {
  const char* alternative =
      "run ALTER SYSTEM SET synchronous_standby_names = '' on the primary and reload it";
  if (layout.mode == SynchronousMode::Strict) alternative = "set synchronous_mode = on";
  if (layout.mode == SynchronousMode::On)
    alternative = "wait for synchronous_mode to release them, unless it reports a problem or the "
                  "primary is detached";
  return fmt::format(
      "commits are blocked: they wait for a synchronous standby (synchronous_standby_names is '{}'). Start or rejoin a {}standby, or {}",
      layout.primary.synchronous_list.view(), layout.mode == SynchronousMode::Off ? "listed " : "",
      alternative);
}

std::string logical_slot_problem(const shmem::ReplicationFacts& primary) {
  std::vector<std::string> parts;
  if (!primary.lost_slots.view().empty())
    parts.push_back(fmt::format("these logical replication slots are invalidated: {}. Drop and "
                                "create them again, and resynchronize their consumers",
                                primary.lost_slots.view()));
  if (!primary.awaited_slots.view().empty())
    parts.push_back(fmt::format(
        "logical replication waits, because synchronized_standby_slots names missing or inactive "
        "slots: {}. Start their standbys, or remove the names",
        primary.awaited_slots.view()));
  return fmt::format("{}", fmt::join(parts, "; "));
}

bool CommitWatch::is_blocked(const shmem::ReplicationFacts& primary, std::int64_t checked_at_ms) {
  const bool has_moved =
      std::exchange(oldest_xid_, primary.oldest_waiting_xid) != primary.oldest_waiting_xid;
  if (!lacks_confirmers(primary) && (has_moved || oldest_xid_ == 0)) {
    since_ms_ = 0;
    return false;
  }
  if (since_ms_ == 0) since_ms_ = checked_at_ms;
  return checked_at_ms - since_ms_ >= kBlockedAfterMs;
}

} // namespace weir::cluster

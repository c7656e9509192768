#include "cluster/synchronous/synchronous_choice.h"

#include <algorithm>

namespace weir::cluster {
namespace {

// A standby joins the list only with proof, and leaves it only with proof of the opposite.
bool may_be_listed(SenderIdentity identity, bool is_listed) {
  return is_listed ? identity != SenderIdentity::Foreign : identity == SenderIdentity::Node;
}

} // namespace

bool PrimaryReport::is_ambiguous(const std::string& name) const {
  return std::ranges::count(senders, name, &WalSender::name) > 1;
}

SenderIdentity PrimaryReport::identity_of(const std::string& name) const {
  const auto sender = std::ranges::find(senders, name, &WalSender::name);
  return sender == senders.end() ? SenderIdentity::Unknown : sender->identity;
}

bool needs_new_name(const Replica& replica, const Replicas& all, const PrimaryReport& report) {
  const std::string name = replica.name();
  return !is_plain_standby_name(name) || replica.facts.has_other_name ||
         report.is_ambiguous(name) || std::ranges::count(all, name, &Replica::name) > 1;
}

const SynchronousChoice::Progress& SynchronousChoice::track(const std::string& name,
                                                            const PrimaryReport& report) {
  Progress& progress = progress_.try_emplace(name, Progress{report.at}).first->second;
  const auto sender = std::ranges::find(report.senders, name, &WalSender::name);
  if (sender == report.senders.end() || !sender->streaming)
    return progress = {progress.moved_at, progress.flushed};
  const std::uint64_t position = sender->replayed.value_or(sender->flushed);
  const bool has_all = position >= report.flushed;
  if (has_all || position > progress.flushed) progress.moved_at = report.at;
  progress.flushed = position;
  if (position >= progress.goal) {
    progress.has_wal_of = has_all ? report.at : progress.goal_at;
    progress.goal = report.flushed;
    progress.goal_at = report.at;
  }
  return progress;
}

StandbyNames SynchronousChoice::choose(const PrimaryReport& report, const Replicas& replicas,
                                       SynchronousMode mode) {
  if (!first_report_at_) first_report_at_ = report.at;
  StandbyNames remote = choose_among(false, report, replicas);
  // A commit that only these have is lost with the primary's site.
  StandbyNames local = choose_among(true, report, replicas);
  if (!remote.empty()) return remote;
  if (!local.empty() && mode != SynchronousMode::Strict) return local;
  return without_standby(report, replicas, mode);
}

StandbyNames SynchronousChoice::choose_among(bool local, const PrimaryReport& report,
                                             const Replicas& replicas) {
  const SynchronousList list = parse_synchronous_list(report.list);
  StandbyNames current;
  StandbyNames slow; // listed, and better than none
  for (const Replica& replica : replicas) {
    const bool is_eligible = replica.candidate && replica.is_local == local;
    if (!is_eligible || needs_new_name(replica, replicas, report)) continue;
    const std::string name = replica.name();
    const Progress& progress = track(name, report);
    const bool listed = list.matches(name);
    if (!may_be_listed(report.identity_of(name), listed)) continue;
    // The lag of a new stream is not known yet, so a listed standby is given the time to show it.
    const Monotonic as_of =
        listed && progress.has_wal_of == Monotonic{} ? progress.goal_at : progress.has_wal_of;
    const bool keeps_up = report.at - as_of <= (listed ? kLagToLeave : kLagToJoin);
    if (replica.up && keeps_up && current.size() < kMostListed) current.insert(name);
    const bool moves = report.at - progress.moved_at <= kLastStandbyPatience;
    if (listed && moves && slow.size() < kMostListed) slow.insert(name);
  }
  return current.empty() ? slow : current;
}

StandbyNames SynchronousChoice::without_standby(const PrimaryReport& report,
                                                const Replicas& replicas,
                                                SynchronousMode mode) const {
  if (mode != SynchronousMode::Strict) {
    // The list of a new primary, or the operator's own, holds until a standby can be listed.
    const bool has_other_list =
        report.list == list_text({kNoStandby}) || !is_managed_list(report.list);
    const bool is_early = report.at - *first_report_at_ <= kLastStandbyPatience;
    const bool is_awaited =
        has_other_list && is_early && std::ranges::any_of(replicas, &Replica::may_follow);
    return is_awaited ? StandbyNames{kNoStandby} : StandbyNames{};
  }
  // A listed standby that is away releases the commits when it returns.
  StandbyNames names = parse_synchronous_list(report.list).lowered();
  std::erase_if(names, [&](const std::string& name) {
    const auto replica = std::ranges::find(replicas, name, &Replica::name);
    return report.identity_of(name) == SenderIdentity::Foreign ||
           (replica != replicas.end() && replica->is_local);
  });
  return names.empty() || !is_managed_list(report.list) ? StandbyNames{kNoStandby} : names;
}

} // namespace weir::cluster

#include "cluster/synchronous_choice.h"

#include <algorithm>

namespace weir::cluster {

bool PrimaryReport::is_ambiguous(const std::string& name) const {
  return std::ranges::count(senders, name, &WalSender::name) > 1;
}

bool needs_new_name(const Replica& replica, const Replicas& all, const PrimaryReport& report) {
  const std::string name = replica.name();
  return !is_plain_standby_name(name) || report.is_ambiguous(name) ||
         std::ranges::count(all, name, &Replica::name) > 1;
}

const SynchronousChoice::Progress& SynchronousChoice::track(const std::string& name,
                                                            const PrimaryReport& report) {
  Progress& progress = progress_.try_emplace(name, Progress{report.at}).first->second;
  const auto sender = std::ranges::find(report.senders, name, &WalSender::name);
  if (sender == report.senders.end() || !sender->streaming)
    return progress = {progress.moved_at, progress.flushed};
  const bool has_all = sender->flushed >= report.flushed;
  if (has_all || sender->flushed > progress.flushed) progress.moved_at = report.at;
  progress.flushed = sender->flushed;
  if (sender->flushed >= progress.goal) {
    progress.has_wal_of = has_all ? report.at : progress.goal_at;
    progress.goal = report.flushed;
    progress.goal_at = report.at;
  }
  return progress;
}

StandbyNames SynchronousChoice::choose(const PrimaryReport& report, const Replicas& replicas,
                                       SynchronousMode mode) {
  const SynchronousList list = parse_synchronous_list(report.list);
  StandbyNames current;
  StandbyNames slow; // listed, and better than none
  for (const Replica& replica : replicas) {
    if (!replica.candidate || needs_new_name(replica, replicas, report)) continue;
    const std::string name = replica.name();
    const Progress& progress = track(name, report);
    const bool listed = list.matches(name);
    // The lag of a new stream is not known yet, so a listed standby is given the time to show it.
    const Monotonic as_of =
        listed && progress.has_wal_of == Monotonic{} ? progress.goal_at : progress.has_wal_of;
    const bool keeps_up = report.at - as_of <= (listed ? kLagToLeave : kLagToJoin);
    if (replica.up && keeps_up && current.size() < kMostListed) current.insert(name);
    const bool moves = report.at - progress.moved_at <= kLastStandbyPatience;
    if (listed && moves && slow.size() < kMostListed) slow.insert(name);
  }
  if (!current.empty()) return current;
  if (!slow.empty() || mode != SynchronousMode::Strict) return slow;
  return list.required > 0 && is_managed_list(report.list) ? list.lowered()
                                                           : StandbyNames{kNoStandby};
}

} // namespace weir::cluster

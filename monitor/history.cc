#include "monitor/history.h"

#include <fmt/core.h>

#include <numeric>

namespace weir::monitor {
namespace {

std::uint64_t sum_of(const auto& counts) {
  return std::accumulate(counts.begin(), counts.end(), std::uint64_t{0});
}

RecentQueries difference(RecentQueries later, const RecentQueries& earlier) {
  for (std::size_t i = 0; i < later.times.size(); ++i) later.times[i] -= earlier.times[i];
  later.total_us -= earlier.total_us;
  later.errors -= earlier.errors;
  return later;
}

int primary_of(const Snapshot& now) {
  const auto primary = std::ranges::find_if(now.nodes, &NodeState::primary);
  return primary != now.nodes.end() ? primary->id : -1;
}

std::string status_event(const NodeState& node) {
  if (node.fenced) return fmt::format("node {} is fenced", node.id);
  return fmt::format("node {} is {}{}{}", node.id, node.status, node.reason.empty() ? "" : ": ",
                     node.reason);
}

} // namespace

History::Counters History::counters_of(const Snapshot& now) {
  Counters counters;
  for (const NodeState& node : now.nodes) {
    counters.nodes[node.id] = {node.totals.query_times, node.totals.query_us,
                               sum_of(node.totals.errors)};
    counters.reads[node.id] = {node.totals.of(shmem::StatementClass::Select),
                               node.totals.diversions};
  }
  counters.replay_waits = now.replay_waits;
  counters.login_failures = sum_of(now.login_failures);
  return counters;
}

void History::record(Snapshot now) {
  for (const NodeState& node : now.nodes) {
    const auto before = std::ranges::find(last_.nodes, node.id, &NodeState::id);
    auto& samples = traffic_[node.id];
    samples.push_back(before == last_.nodes.end()
                          ? 0
                          : sum_of(node.totals.statements) - sum_of(before->totals.statements));
    if (samples.size() > kTrafficSamples) samples.pop_front();
  }
  window_.push_back(counters_of(now));
  if (std::ssize(window_) > kWindowSeconds) window_.pop_front();
  samples_of_primary_ = has_other_primary(now) ? 1 : samples_of_primary_ + 1;
  has_had_primary_ |= primary_of(now) >= 0;
  waiting_seconds_ = now.waiting_clients > 0 ? waiting_seconds_ + 1 : 0;
  record_changes(now);
  events_.resize(std::min(events_.size(), kEvents));
  last_ = std::move(now);
}

void History::record_changes(const Snapshot& now) {
  const auto add = [&](std::string text) { events_.push_front({now.time, std::move(text)}); };
  for (const NodeState& node : now.nodes) {
    const auto before = std::ranges::find(last_.nodes, node.id, &NodeState::id);
    const bool known = before != last_.nodes.end();
    if (node.status != "unknown" && (!known || before->status != node.status))
      add(status_event(node));
    if (node.primary && (!known || !before->primary))
      add(fmt::format("node {} is the primary", node.id));
  }
  for (const MemberState& member : now.members) {
    const auto before = std::ranges::find(last_.members, member.id, &MemberState::id);
    if (before == last_.members.end() || before->state != member.state)
      add(fmt::format("member {}: {}", member.id, member.state));
  }
  if (now.reloads > last_.reloads) add("the configuration was reloaded");
}

// The first primary is no change, because pgweir has only not known it.
bool History::has_other_primary(const Snapshot& now) const {
  return has_had_primary_ && primary_of(now) != primary_of(last_);
}

void History::add_to(Snapshot& now) const {
  if (window_.empty()) return;
  const Counters current = counters_of(now);
  // A read counts by the node's present role, so none from before a change may count.
  const std::ptrdiff_t samples =
      std::min({std::ssize(window_), kSplitSeconds, samples_of_primary_});
  const Counters& split = has_other_primary(now) ? current : *(window_.end() - samples);
  now.recent_replay_waits = {current.replay_waits.count - split.replay_waits.count,
                             current.replay_waits.total_us - split.replay_waits.total_us};
  for (NodeState& node : now.nodes) {
    if (split.reads.contains(node.id))
      node.reads = current.reads.at(node.id).since(split.reads.at(node.id));
    // A reload may have added the node after the window began.
    const auto first = std::ranges::find_if(
        window_, [&](const Counters& sample) { return sample.nodes.contains(node.id); });
    if (first == window_.end()) continue;
    node.recent = difference(current.nodes.at(node.id), first->nodes.at(node.id));
    node.traffic.assign(traffic_.at(node.id).begin(), traffic_.at(node.id).end());
  }
  now.recent_login_failures = current.login_failures - window_.front().login_failures;
  now.waiting_seconds = now.waiting_clients > 0 ? waiting_seconds_ : 0;
  now.events.assign(events_.begin(), events_.end());
}

} // namespace weir::monitor

#include "cluster/nodes/node_drains.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "cluster/failover/failover_pause.h"
#include "common/base/log.h"
#include "common/config/topology.h"

namespace weir::cluster {
namespace {

constexpr std::chrono::seconds kFinalSampleLimit{2};
constexpr std::chrono::seconds kDrainLogPeriod{10};
constexpr std::chrono::seconds kStartAfterAttach{10};

} // namespace

void NodeDrains::begin(const shmem::NodeRequest& request, Answer answer) {
  set(request.node, true, request.asked_by.view());
  const Monotonic now = monotonic_now();
  commands_.push_back(
      {request.node, std::chrono::seconds(request.timeout), now, now, std::move(answer)});
}

void NodeDrains::set(int node, bool active, std::string_view by) {
  const shmem::Drain drain = nodes_.view().at(node).drain;
  if (drain.active() == active) return;
  const auto now = std::chrono::duration_cast<Milliseconds>(wall_now().time_since_epoch());
  merge(node, next_pause_stamp(drain.stamp, active, now.count()), by);
}

void NodeDrains::merge(int node, std::int64_t stamp, std::string_view source) {
  const shmem::Drain before = nodes_.view().at(node).drain;
  // A damaged value must leave room for the next command.
  if (stamp <= before.stamp || stamp >= std::numeric_limits<std::int64_t>::max() / 2) return;
  const shmem::Drain drain{stamp, false};
  nodes_.set_drain(node, drain);
  if (drain.active() == before.active()) return;
  log::info("node {} {}, requested by {}", node,
            drain.active() ? "is draining and gets no new transactions" : "is no longer drained",
            source);
}

void NodeDrains::merge_members() {
  shmem::WatchdogWord word;
  if (!mapping_.watchdog().watchdog.read(word)) return;
  members_ = word.drains;
  has_quorum_ =
      word.state == shmem::WatchdogState::Leader || word.state == shmem::WatchdogState::Follower;
  for (int node = 0; node < nodes_.view().count; ++node)
    merge(node, members_.at(static_cast<std::size_t>(node)).stamp, "another member");
}

bool NodeDrains::settle(const config::Config& config,
                        const std::optional<LastPrimary>& last_primary,
                        const ReplicationLayout& layout, const StandbyNames& proven) {
  watch_primary(last_primary);
  bool changed = !nodes_.view().abandons_anchors && is_overdue();
  if (changed) {
    log::warning("the drain of node {} has timed out, and stops waiting for transactions that have "
                 "only read on standbys; a restart will fail their writes",
                 nodes_.view().primary);
    nodes_.abandon_anchors();
  }
  for (int node = 0; node < nodes_.view().count; ++node) {
    const shmem::Drain drain = nodes_.view().at(node).drain;
    if (!drain.waits() || !has_become_idle(node, config)) continue;
    nodes_.set_drain(node, {drain.stamp, true});
    log::info("node {} is drained", node);
    changed = true;
  }
  // The next call answers, so that the operator finds the new state everywhere.
  if (changed) return true;
  std::erase_if(commands_,
                [&](Command& command) { return try_answer(command, config, layout, proven); });
  return false;
}

bool NodeDrains::is_overdue() const {
  const shmem::NodeView& view = nodes_.view();
  return std::ranges::any_of(commands_, [&](const Command& command) {
    const bool drains_primary = command.node == view.primary && !primary_takes_new_work(view);
    const bool has_timeout = command.limit.count() > 0;
    return drains_primary && has_timeout && monotonic_now() - command.since >= command.limit;
  });
}

bool NodeDrains::has_become_idle(int node, const config::Config& config) {
  const bool idle =
      all_children_counted(mapping_, nodes_.view().epoch) && !sum_work(mapping_, node).is_busy;
  return idle && (node != nodes_.view().primary || has_final_position(config));
}

// A causal read needs a WAL position of the primary from after the last write. None can be sampled
// once the server is stopped.
bool NodeDrains::has_final_position(const config::Config& config) {
  shmem::WalPositions& positions = mapping_.wal_positions();
  if (config.causal_reads == "off" && !positions.requests().any()) return true;
  if (!config::knows_roles(config)) return true;
  const Monotonic now = monotonic_now();
  if (!writes_ended_at_) writes_ended_at_ = now;
  const std::int64_t ended_at = monotonic_milliseconds(*writes_ended_at_);
  if (positions.requests().after_write(ended_at)) health_.notify();
  if (positions.primary_lsn_after(ended_at) == 0 && now - *writes_ended_at_ < kFinalSampleLimit)
    return false;
  writes_ended_at_.reset();
  return true;
}

void NodeDrains::watch_primary(const std::optional<LastPrimary>& last_primary) {
  const shmem::NodeView& view = nodes_.view();
  const int drained = drained_primary(view, last_primary ? last_primary->server : "");
  primary_drained_ = drained >= 0;
  if (!primary_drained_) return writes_ended_at_.reset();
  held_until_ = view.at(drained).usable() ? Monotonic{} : monotonic_now() + kStartAfterAttach;
}

bool NodeDrains::try_answer(Command& command, const config::Config& config,
                            const ReplicationLayout& layout, const StandbyNames& proven) {
  const shmem::NodeView& view = nodes_.view();
  const Monotonic now = monotonic_now();
  DrainFacts facts;
  facts.node = command.node;
  if (view.has(command.node)) facts.drain = view.at(command.node).drain;
  facts.is_primary = command.node == view.primary;
  shmem::FailoverStatus failover;
  facts.has_patroni = mapping_.status().failover.read(failover) && failover.has_patroni;
  facts.work = sum_work(mapping_, command.node);
  facts.counted_without_anchors =
      view.abandons_anchors && all_children_counted(mapping_, view.epoch);
  if (facts.is_primary) facts.abandoned = read_clients(mapping_, &shmem::ChildRow::abandoned);
  if (config.use_watchdog) facts.members = members_.at(static_cast<std::size_t>(command.node));
  facts.lacks_quorum = config.use_watchdog && !has_quorum_;
  facts.waited = std::chrono::duration_cast<Milliseconds>(now - command.since);
  facts.limit = command.limit;
  facts.commit_hang = hang_without(layout, command.node);
  const auto replica = std::ranges::find(layout.replicas, command.node, &Replica::node);
  if (layout.mode != SynchronousMode::Off && replica != layout.replicas.end())
    facts.is_synchronous =
        proven.contains(replica->name()) ||
        parse_synchronous_list(layout.primary.synchronous_list.view()).matches(replica->name());
  if (const std::optional<shmem::NodeOutcome> reply = drain_reply(facts)) {
    if (!reply->accepted) log::warning("DRAIN NODE: {}", reply->reason.view());
    command.answer(*reply);
    return true;
  }
  if (now - command.logged_at >= kDrainLogPeriod) {
    command.logged_at = now;
    log::info("node {} is still draining: {}", command.node, drain_obstacle(facts));
  }
  return false;
}

bool NodeDrains::waiting() const {
  const auto waits = [](const shmem::Node& node) { return node.drain.waits(); };
  return !commands_.empty() || std::ranges::any_of(nodes_.view().nodes, waits);
}

} // namespace weir::cluster

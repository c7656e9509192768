#include "cluster/nodes/node_upkeep.h"

#include "cluster/nodes/node_decision.h"
#include "common/base/log.h"

namespace weir::cluster {

RivalArbiter::Policy NodeUpkeep::rival_policy(const ChangeState& change) const {
  using enum RivalArbiter::Policy;
  if (change.runs_command() || !cluster_.coordinator->leads()) return Ignore;
  if (cluster_.coordinator->has_members()) return Detach;
  return cluster_.config().detach_false_primary ? KeepIfFollowed : AdoptIfComplete;
}

void NodeUpkeep::update(const ChangeState& change) {
  if (cluster_.nodes.awaits_positions()) cluster_.check_all();
  rivals_.look(rival_policy(change));
  const shmem::NodeView& view = cluster_.view();
  const config::Config& config = cluster_.config();
  const std::vector<shmem::Observation> seen = cluster_.nodes.observations();
  heed_patroni(seen);
  const bool decides = cluster_.coordinator->leads() && !change.runs_command();
  if (decides && config.detach_false_primary) {
    for (const int id : false_primaries(view, seen))
      cluster_.nodes.fence(id, "detach_false_primary");
  }
  const bool promotes_by_sql = config.auto_promote && !cluster_.has_script(NodeEvent::PrimaryLost);
  awaits_check_ = false;
  for (int id = 0; id < view.count; ++id) {
    const bool chosen =
        change.is_free() && was_chosen_outside(view, id, change.primary.number(), seen);
    if (rejoins(id, seen) || chosen) cluster_.nodes.release(id);
    if (view.at(id).status == shmem::NodeStatus::Up)
      cluster_.rights.look(id, cluster_.login(id), promotes_by_sql);
  }
  const NodeProposal open =
      decides && change.is_free() ? cluster_.coordinator->open_change() : NodeProposal{};
  if (is_abandoned(open, seen)) {
    log::warning("the watchdog leader was lost while it was replacing node "
                 "{0} with node {1}; node {0} stays the primary",
                 open.other, open.node);
    cluster_.nodes.release(open.other);
  }
  cluster_.publish();
  marker_.update(decides, seen);
  const bool is_in_charge = (cluster_.coordinator->leads() || cluster_.coordinator->alone()) &&
                            !cluster_.managed_by_patroni();
  const bool is_paused = cluster_.failover_mode() == shmem::FailoverMode::Paused;
  rejoins_.update(is_in_charge && !is_paused && change.step == ChangeStep::Idle, seen);
}

// The leader's own fences come from its own checks, so only the other members need a new one.
bool NodeUpkeep::rejoins(int id, const std::vector<shmem::Observation>& seen) {
  const bool is_follower = cluster_.coordinator->has_members() && !cluster_.coordinator->leads();
  const bool is_fenced = is_follower && cluster_.view().at(id).fenced();
  if (fences_.note(id, is_fenced, monotonic_milliseconds(monotonic_now()))) cluster_.check_all();
  if (!may_rejoin(cluster_.view(), id, seen)) return false;
  const bool is_current =
      fences_.follows_fence(id, seen.at(static_cast<std::size_t>(id)).asked_at_ms);
  awaits_check_ = awaits_check_ || !is_current;
  return is_current;
}

// No fence may keep Patroni's leader out, because pcp_promote_node is refused.
void NodeUpkeep::heed_patroni(const std::vector<shmem::Observation>& seen) {
  for (std::size_t id = 0; id < seen.size(); ++id) {
    const shmem::Observation& server = seen[id];
    if (!server.replication.has_patroni) continue;
    cluster_.note_patroni();
    const auto is_as_new = [&](const shmem::Observation& other) {
      return other.in_recovery == 0 && other.timeline >= server.timeline;
    };
    const bool writable = server.belief == shmem::Belief::Up && server.in_recovery == 0;
    if (writable && std::ranges::count_if(seen, is_as_new) == 1)
      cluster_.nodes.release(static_cast<int>(id));
  }
}

// An earlier leader was lost in the middle of `open`, and no server has changed its role.
bool NodeUpkeep::is_abandoned(const NodeProposal& open,
                              const std::vector<shmem::Observation>& seen) {
  constexpr Milliseconds kReopening{500};
  if (!is_unchanged(cluster_.view(), seen, open.node, open.other)) {
    abandoned_since_.reset();
    return false;
  }
  if (!abandoned_since_) {
    abandoned_since_ = monotonic_now();
    // This makes the old primary writable again if a switchover has closed it.
    cluster_.rights.look_again(open.other, cluster_.login(open.other));
  }
  return seen.at(static_cast<std::size_t>(open.node)).asked_at_ms >=
         monotonic_milliseconds(*abandoned_since_ + kReopening);
}

void NodeUpkeep::fail_back(int recovering) {
  if (!cluster_.config().auto_failback || !cluster_.coordinator->leads()) return;
  const std::chrono::seconds interval(cluster_.config().auto_failback_interval);
  const std::vector<shmem::Observation> seen = cluster_.nodes.observations();
  const Monotonic now = monotonic_now();
  for (std::size_t index = 0; index < seen.size(); ++index) {
    const int id = static_cast<int>(index);
    std::optional<Monotonic>& last = failed_back_at_.at(index);
    const bool streams = seen[index].streams || seen[index].replication_state.view() == "streaming";
    const bool due = !last || now - *last >= interval;
    if (id == recovering || !due || !may_fail_back(cluster_.view(), id, streams)) continue;
    last = now;
    cluster_.nodes.set_admin(id, shmem::NodeAdmin::Ready, "auto_failback");
  }
}

} // namespace weir::cluster

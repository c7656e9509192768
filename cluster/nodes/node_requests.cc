#include "cluster/nodes/node_requests.h"

#include <unistd.h>

#include <utility>

#include "cluster/nodes/primary_mark.h"
#include "common/base/log.h"
#include "common/config/topology.h"

namespace weir::cluster {
namespace {

using shmem::NodeAction;
using shmem::NodeAdmin;

void refuse_request(const shmem::NodeRequest& request, const Answer& answer, std::string_view why) {
  log::info("could not {}: {}", request_text(request), why);
  answer(shmem::refusal(why));
}

bool detaches(const shmem::NodeRequest& request) {
  return request.action == NodeAction::Detach || request.action == NodeAction::DetachGracefully;
}

bool chooses_writable(const shmem::NodeView& view, const shmem::NodeRequest& request) {
  const bool promotes = request.action == NodeAction::PromoteStandby ||
                        request.action == NodeAction::ForcePromoteStandby;
  return request.action == NodeAction::Promote || (promotes && is_writable(view, request.node));
}

} // namespace

// etcd overrules the status file, so a restart would undo such a command.
std::string NodeRequests::lone_objection(const shmem::NodeRequest& request) const {
  const Coordinator& members = *cluster_.coordinator;
  if (!cluster_.view().has(request.node) || (members.has_quorum() && !members.alone())) return {};
  const bool attaches = request.action == NodeAction::Attach &&
                        cluster_.view().at(request.node).admin == NodeAdmin::Detached;
  if (!detaches(request) && !attaches) return {};
  return fmt::format("{}, and could undo this later. Start the other members{}",
                     members.alone() ? "the other member of the pair is absent"
                                     : "etcd has no quorum",
                     detaches(request) ? ", or use DRAIN NODE" : "");
}

NodeDecision NodeRequests::judge(const shmem::NodeRequest& request) const {
  const bool chooses = chooses_writable(cluster_.view(), request);
  const bool takes_away = detaches(request) || request.action == NodeAction::Drain || chooses;
  if (takes_away && change_.state().runs_command())
    return {false, "another node is being promoted; try again when that has finished", false};
  if (const std::string why = lone_objection(request); !why.empty()) return {false, why, false};
  if (chooses && cluster_.managed_by_patroni())
    return {false, "Patroni manages the servers: change the primary with patronictl", false};
  if (request.action == NodeAction::Drain &&
      cluster_.synchronous_mode() == SynchronousMode::Strict) {
    const std::string hang = hang_without(cluster_.layout(), request.node);
    if (!hang.empty())
      return {false, "commits would wait while the node is stopped: " + hang, false};
  }
  const bool streaming = cluster_.config().backend_clustering_mode == "streaming_replication";
  return decide(cluster_.view(), request, streaming, getpid());
}

void NodeRequests::run(const shmem::NodeRequest& request, const Answer& answer) {
  using enum NodeAction;
  const std::string_view by = request.asked_by.view();
  if (request.action == SignalPeers || request.action == HandOver)
    return cluster_.coordinator->forward(request, answer);
  if (request.action == PauseFailover || request.action == ResumeFailover) {
    const bool pause = request.action == PauseFailover;
    if (pause && cluster_.managed_by_patroni() && !config::fails_over_by_command(cluster_.config()))
      return answer(shmem::refusal("Patroni manages the servers: use \"patronictl pause\""));
    log::info("{} FAILOVER requested by {}", pause ? "PAUSE" : "RESUME", by);
    return cluster_.pause.set(pause, answer);
  }
  const NodeDecision decision = judge(request);
  if (!decision.accepted) return refuse_request(request, answer, decision.reason);
  if (decision.hands_over) return change_primary(request, answer);
  switch (request.action) {
  case Drain: return cluster_.drains.begin(request, answer);
  case Attach:
    if (!is_replaced_primary(cluster_.view(), request.node)) return attach(request, answer);
    attaching_.push_back({request, monotonic_now(), answer});
    return cluster_.check_all();
  case Detach:
    cluster_.nodes.set_admin(request.node, NodeAdmin::Detached, by);
    return answer({true, {}});
  case DetachGracefully:
    cluster_.nodes.set_admin(request.node, NodeAdmin::Draining, by);
    return draining_.push_back(
        {request.node, monotonic_now() + std::chrono::seconds(cluster_.config().recovery_timeout),
         answer});
  case Recover: return recovery_.begin(request, answer);
  default: return change_primary(request, answer);
  }
}

void NodeRequests::attach(const shmem::NodeRequest& request, const Answer& answer) {
  if (cluster_.view().at(request.node).fenced() && cluster_.view().primary >= 0)
    cluster_.coordinator->lift_fence(request.node);
  cluster_.drains.end(request.node, request.asked_by.view());
  cluster_.nodes.set_admin(request.node, NodeAdmin::Ready, request.asked_by.view());
  answer({true, {}});
}

std::string NodeRequests::attach_objection(int node) const {
  const char* remedy = cluster_.managed_by_patroni()
                           ? "let Patroni demote it, or run \"patronictl reinit\""
                           : "run \"pgweir rejoin\" on its machine, which also attaches it";
  if (cluster_.view().primary >= 0)
    return fmt::format("node {} is not a standby, and node {} is the primary: {}", node,
                       cluster_.view().primary, remedy);
  return fmt::format("node {0} is not a standby, and another server may have commits that it "
                     "lacks. Start the primary, or accept their loss with PROMOTE NODE {0} FORCE",
                     node);
}

void NodeRequests::finish_attaching() {
  constexpr std::chrono::seconds kRecheckPatience{5};
  for (Attaching& one : std::exchange(attaching_, {})) {
    const int node = one.request.node;
    if (!cluster_.view().has(node)) {
      refuse_request(one.request, one.answer, "a reload has removed the node");
      continue;
    }
    const shmem::Observation seen = cluster_.nodes.observations().at(NodeId(node).index());
    const bool is_checked = seen.asked_at_ms > monotonic_milliseconds(one.since);
    if (!is_checked && monotonic_now() < one.since + kRecheckPatience) {
      attaching_.push_back(std::move(one));
    } else if (is_checked && seen.in_recovery == 0 && is_replaced_primary(cluster_.view(), node)) {
      refuse_request(one.request, one.answer, attach_objection(node));
    } else {
      attach(one.request, one.answer);
    }
  }
}

void NodeRequests::change_primary(const shmem::NodeRequest& request, const Answer& answer) {
  const bool chooses = chooses_writable(cluster_.view(), request);
  const bool is_forced = request.action == NodeAction::ForcePromoteStandby;
  if (cluster_.coordinator->must_forward()) {
    // The leader may already have that primary, and then decides nothing that this member learns.
    const auto on_outcome = [this, answer, node = chooses && is_forced ? request.node : -1](
                                const shmem::NodeOutcome& outcome) {
      if (outcome.accepted) cluster_.nodes.admit(node);
      answer(outcome);
    };
    return cluster_.coordinator->forward(request, on_outcome);
  }
  if (chooses) return choose_primary(request, answer);
  detaches(request) ? detach_primary(request, answer) : change_.run(request, answer);
}

// Detaching the primary is a switchover to the best standby.
void NodeRequests::detach_primary(shmem::NodeRequest request, const Answer& answer) {
  if (cluster_.managed_by_patroni())
    return refuse_request(
        request, answer,
        "it is the primary, and Patroni manages the servers: change the primary with patronictl");
  if (!cluster_.config().auto_promote && !cluster_.has_script(NodeEvent::PrimaryLost))
    return refuse_request(request, answer,
                          "it is the primary, and auto_promote is off; choose the new "
                          "primary with SWITCHOVER TO or pcp_promote_node -s");
  const int target =
      successor(cluster_.view(), cluster_.nodes.observations(), cluster_.failover_policy());
  if (target < 0)
    return refuse_request(request, answer,
                          "it is the primary, and there is no healthy standby to replace it");
  request.action = NodeAction::PromoteAndSwitchover;
  const int old = std::exchange(request.node, target);
  run(request, [this, old, answer](const shmem::NodeOutcome& outcome) {
    if (cluster_.view().has(old) && cluster_.view().at(old).fenced()) {
      detach_mark_ = cluster_.new_query(old);
      mark_detached(*detach_mark_, old,
                    cluster_.nodes.observations().at(NodeId(old).index()).timeline);
    }
    answer(outcome);
  });
}

// The operator names the right one of several writable servers. No server changes its role.
void NodeRequests::choose_primary(const shmem::NodeRequest& request, const Answer& answer) {
  const bool is_forced = request.action == NodeAction::ForcePromoteStandby;
  if (request.node == cluster_.view().primary) return answer({true, {}});
  if (!is_forced && !cluster_.coordinator->leads())
    return refuse_request(request, answer, "etcd has no quorum");
  const std::string_view by = request.asked_by.view();
  log::warning("node {} is chosen as the primary, requested by {}", request.node, by);
  const std::vector<shmem::Observation> seen = cluster_.nodes.observations();
  if (is_forced) {
    for (const int id : standbys_ahead_of(request.node, cluster_.nodes.sight(seen)))
      cluster_.nodes.fence(id, by);
    cluster_.nodes.admit(request.node);
  }
  cluster_.nodes.set_admin(request.node, NodeAdmin::Ready, by);
  for (int id = 0; id < cluster_.view().count; ++id) {
    const bool was_primary = cluster_.view().at(id).role == shmem::NodeRole::Primary ||
                             (id == change_.state().primary.number() &&
                              cluster_.view().at(id).role != shmem::NodeRole::Standby);
    if (id != request.node && was_primary) cluster_.nodes.fence(id, by);
  }
  cluster_.publish();
  followers_.run_script(NodeId(request.node), change_.state().primary);
  answer({true, {}});
}

void NodeRequests::update() {
  finish_attaching();
  std::erase_if(draining_, [this](const Draining& one) {
    const NodeAdmin admin =
        cluster_.view().has(one.node) ? cluster_.view().at(one.node).admin : NodeAdmin::Ready;
    if (admin == NodeAdmin::Draining) {
      const int left = cluster_.host.ledger.leased_on(one.node);
      if (left > 0 && monotonic_now() < one.until) return false;
      if (left > 0)
        log::info(
            "node {}: recovery_timeout has expired; detaching it with {} connections still in use",
            one.node, left);
      cluster_.nodes.set_admin(one.node, NodeAdmin::Detached, {});
    }
    one.answer(admin == NodeAdmin::Ready
                   ? shmem::refusal("the node was attached again while the command was waiting")
                   : shmem::NodeOutcome{true, {}});
    return true;
  });
}

} // namespace weir::cluster

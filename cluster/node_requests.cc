#include "cluster/node_requests.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "common/base/log.h"

namespace weir::cluster {

using shmem::NodeAction;
using shmem::NodeAdmin;

NodeDecision NodeRequests::judge(const shmem::NodeRequest& request, bool streaming) const {
  const bool takes_away = request.action == NodeAction::Detach ||
                          request.action == NodeAction::DetachGracefully ||
                          request.action == NodeAction::Promote;
  if (takes_away && doers_.changing())
    return {false, "another node is becoming the primary: ask again when that is over", false};
  if (request.action == NodeAction::Promote && doers_.managed())
    return {false, "Patroni manages the servers: change the primary with patronictl", false};
  NodeDecision decision = decide(nodes_.view(), request, streaming, getpid());
  decision.hands_over = decision.hands_over ||
                        (decision.accepted && (request.action == NodeAction::PromoteAndSwitchover ||
                                               request.action == NodeAction::PromoteStandby ||
                                               request.action == NodeAction::ForcePromoteStandby));
  return decision;
}

void NodeRequests::handle(shmem::NodeRequestDesk& desk, const Wake& asker,
                          const config::Config& config) {
  const bool streaming = config.backend_clustering_mode == "streaming_replication";
  while (const auto asked = desk.take()) {
    const shmem::NodeRequest& request = asked->request;
    const auto answer_later =
        [this, to = Asked{&desk, &asker, asked->ticket}](const shmem::NodeOutcome& outcome) {
          decided_.push_back({to, outcome});
          doers_.answered();
        };
    if (request.action == NodeAction::PauseFailover ||
        request.action == NodeAction::ResumeFailover || request.action == NodeAction::SignalPeers ||
        request.action == NodeAction::Pooler) {
      doers_.control(request, answer_later);
      continue;
    }
    const NodeDecision decision = judge(request, streaming);
    if (decision.hands_over) {
      doers_.change_primary(request, answer_later);
      continue;
    }
    if (decision.accepted && request.action == NodeAction::DetachGracefully) {
      nodes_.set_admin(request.node, NodeAdmin::Draining, request.asked_by.view());
      const Monotonic until = monotonic_now() + std::chrono::seconds(config.recovery_timeout);
      draining_.push_back({{&desk, &asker, asked->ticket}, request.node, until});
      continue;
    }
    if (decision.accepted && request.action == NodeAction::Recover) {
      doers_.recover(request, answer_later);
      continue;
    }
    if (decision.accepted && request.action == NodeAction::Promote) {
      if (doers_.send_to_leader(request, answer_later)) continue;
      nodes_.set_admin(request.node, NodeAdmin::Ready, request.asked_by.view());
      // The others that can be written to are not.
      for (int id = 0; id < nodes_.view().count; ++id) {
        if (id != request.node &&
            nodes_.view().nodes[static_cast<std::size_t>(id)].role == shmem::NodeRole::Primary)
          nodes_.fence(id, request.asked_by.view());
      }
    } else if (decision.accepted) {
      nodes_.set_admin(request.node,
                       request.action == NodeAction::Attach ? NodeAdmin::Ready
                                                            : NodeAdmin::Detached,
                       request.asked_by.view());
    }
    if (!decision.accepted)
      log::info("node {}: {} was refused: {}", request.node, enum_name(request.action),
                decision.reason);
    shmem::NodeOutcome outcome;
    outcome.accepted = decision.accepted;
    outcome.reason.assign(decision.reason);
    decided_.push_back({{&desk, &asker, asked->ticket}, outcome});
  }
}

void NodeRequests::finish(Monotonic now) {
  std::erase_if(draining_, [&](const Draining& one) {
    const bool exists = one.node < nodes_.view().count;
    const NodeAdmin admin =
        exists ? nodes_.view().nodes[static_cast<std::size_t>(one.node)].admin : NodeAdmin::Ready;
    shmem::NodeOutcome outcome;
    outcome.accepted = admin != NodeAdmin::Ready;
    if (admin == NodeAdmin::Ready) outcome.reason.assign("the node was attached again meanwhile");
    if (admin == NodeAdmin::Draining) {
      const int left = doers_.left(one.node);
      if (left > 0 && now < one.until) return false;
      if (left > 0)
        log::info("node {}: {} connections are still in use there, and recovery_timeout is over",
                  one.node, left);
      nodes_.set_admin(one.node, NodeAdmin::Detached, {});
    }
    decided_.push_back({one.asked, outcome});
    return true;
  });
}

void NodeRequests::answer() {
  for (const Decided& one : decided_) {
    if (one.asked.desk->answer(one.asked.ticket, one.outcome)) one.asked.asker->notify();
  }
  decided_.clear();
}

} // namespace weir::cluster

#include "cluster/nodes/node_decision.h"

#include <fmt/format.h>

#include <cstddef>

namespace weir::cluster {
namespace {

using shmem::NodeAction;
using shmem::NodeAdmin;

constexpr int kStatusDown = 3; // as PCP has it

NodeDecision refuse(std::string reason) {
  return {false, std::move(reason), false};
}
NodeDecision accept() {
  return {true, {}, false};
}

bool another_is_usable(const shmem::NodeView& view, int node) {
  for (int id = 0; id < view.count; ++id) {
    if (id != node && view.at(id).usable() && !view.at(id).drain.active()) return true;
  }
  return false;
}

NodeDecision may_detach(const shmem::NodeView& view, int id, bool streaming, int pid) {
  const shmem::Node& node = view.at(id);
  if (node.detached()) {
    return refuse(fmt::format(
        "invalid degenerate backend request, node id : {} status: [{}] is not valid for failover: it is detached already",
        id, kStatusDown));
  }
  if (!node.allow_to_failover) {
    return refuse(fmt::format(
        "degenerate backend request for node_id: {} from pid [{}] is canceled because failover is disallowed on the node",
        id, pid));
  }
  if (node.usable() && !another_is_usable(view, id))
    return refuse(fmt::format("node {} is the only usable node", id));
  if (!streaming || (id != view.primary && !node.holds_place)) return accept();
  if (!node.usable())
    return refuse(fmt::format("node {} is the primary, and its health checks are failing; wait "
                              "for the failover, or run PROMOTE NODE when it is down",
                              id));
  return {true, {}, true};
}

// No other server can have commits that the node lacks.
bool is_uncontested(const shmem::NodeView& view, int node) {
  for (int id = 0; id < view.count; ++id) {
    const shmem::Node& other = view.at(id);
    const bool is_standby =
        other.status == shmem::NodeStatus::Up && other.role == shmem::NodeRole::Standby;
    if (id != node && other.status != shmem::NodeStatus::Unused && !is_standby) return false;
  }
  return !view.at(node).overtaken();
}

// pgweir is only told which of the writable servers is the right one.
NodeDecision may_choose(const shmem::NodeView& view, int id, bool is_forced) {
  const shmem::Node& node = view.at(id);
  if (node.admin != NodeAdmin::Ready && !node.fenced())
    return refuse(fmt::format("node {} is detached", id));
  if (is_forced || is_uncontested(view, id)) return accept();
  return refuse(fmt::format("another server may have commits that node {0} lacks. To accept their "
                            "loss, run PROMOTE NODE {0} FORCE",
                            id));
}

// `switchover`: the servers change their roles.
NodeDecision may_promote(const shmem::NodeView& view, int id, bool switchover, bool streaming) {
  if (!streaming)
    return refuse("promotion requires backend_clustering_mode = streaming_replication");
  if (id == view.primary)
    return refuse(
        fmt::format("specified node is already primary node, can't promote node id {}", id));
  if (!switchover && is_writable(view, id)) return may_choose(view, id, false);
  const shmem::Node& node = view.at(id);
  if (node.admin != NodeAdmin::Ready) return refuse(fmt::format("node {} is detached", id));
  if (!switchover && view.primary < 0)
    return refuse(fmt::format("node {} is a standby, and this command does not promote "
                              "a server. Use -s (--switchover) to promote it",
                              id));
  if (!switchover)
    return refuse(fmt::format("node {} is a standby, so it cannot accept writes. "
                              "Use -s (--switchover) to make it the primary",
                              id));
  if (view.primary < 0)
    return refuse(fmt::format("there is no primary to switch over from; see SHOW "
                              "POOL_NODES. If the primary is down, run PROMOTE NODE {}",
                              id));
  const shmem::Node& primary = view.at(view.primary);
  if (!node.usable() || node.role != shmem::NodeRole::Standby)
    return refuse(fmt::format("node {} is not a healthy standby; see SHOW POOL_NODES", id));
  if (node.drain.active())
    return refuse(fmt::format("node {0} is drained: run ATTACH NODE {0} first", id));
  if (node.not_following())
    return refuse(fmt::format("node {} does not follow the primary: {}", id, node.reason.view()));
  if (!primary.usable())
    return refuse(fmt::format("node {}, the primary, is not healthy: {}", view.primary,
                              primary.reason.view()));
  if (!node.allow_to_failover || !primary.allow_to_failover || primary.always_primary) {
    return refuse(fmt::format("the backend_flag of node {} or node {} does not allow a switchover",
                              id, view.primary));
  }
  return accept();
}

NodeDecision may_promote_standby(const shmem::NodeView& view, int id, bool is_forced,
                                 bool streaming) {
  if (!streaming)
    return refuse("promotion requires backend_clustering_mode = streaming_replication");
  if (is_writable(view, id) && (is_forced || id != view.primary))
    return may_choose(view, id, is_forced);
  if (view.primary >= 0 && !has_stalled_primary(view))
    return refuse(
        fmt::format("node {} is the primary: use SWITCHOVER to change that", view.primary));
  const shmem::Node& node = view.at(id);
  if (!node.usable() || node.role != shmem::NodeRole::Standby)
    return refuse(fmt::format("node {} is not a healthy, attached standby", id));
  return accept();
}

} // namespace

bool has_stalled_primary(const shmem::NodeView& view) {
  return view.primary >= 0 && view.at(view.primary).storage_stalled;
}

int lost_primary(const shmem::NodeView& view, int last) {
  if (has_stalled_primary(view)) return view.primary;
  const auto is_down = [&](int id) { return view.at(id).status == shmem::NodeStatus::Down; };
  if (view.has(last)) return is_down(last) ? last : -1;
  for (int id = 0; id < view.count; ++id) {
    if (is_down(id) && view.at(id).role != shmem::NodeRole::Standby) return id;
  }
  return -1;
}

bool is_writable(const shmem::NodeView& view, int id) {
  if (!view.has(id) || view.at(id).status == shmem::NodeStatus::Down) return false;
  return view.at(id).role == shmem::NodeRole::Primary || view.at(id).overtaken();
}

bool is_replaced_primary(const shmem::NodeView& view, int id) {
  return is_writable(view, id) && (view.at(id).fenced() || view.at(id).overtaken());
}

NodeDecision decide(const shmem::NodeView& view, const shmem::NodeRequest& request, bool streaming,
                    int pid) {
  const int id = request.node;
  if (!view.has(id) || view.at(id).status == shmem::NodeStatus::Unused) {
    return refuse(fmt::format("there is no node {}", id));
  }
  switch (request.action) {
  case NodeAction::Attach: return accept();
  case NodeAction::Drain:
    return view.at(id).detached() ? refuse(fmt::format("node {} is detached", id)) : accept();
  case NodeAction::Detach:
  case NodeAction::DetachGracefully: return may_detach(view, id, streaming, pid);
  case NodeAction::Promote:
  case NodeAction::PromoteAndSwitchover:
    return may_promote(view, id, request.action == NodeAction::PromoteAndSwitchover, streaming);
  case NodeAction::Recover: return accept(); // recovery_plan.h knows
  case NodeAction::PromoteStandby:
  case NodeAction::ForcePromoteStandby:
    return may_promote_standby(view, id, request.action == NodeAction::ForcePromoteStandby,
                               streaming);
  case NodeAction::PauseFailover:
  case NodeAction::ResumeFailover:
  case NodeAction::Pooler:
  case NodeAction::HandOver:
  case NodeAction::SignalPeers: break; // they name no node
  }
  return refuse("unknown request");
}

std::string request_text(const shmem::NodeRequest& request) {
  const auto phrase = [&request](std::string_view verb) {
    return fmt::format("{} node {}", verb, request.node);
  };
  switch (request.action) {
  case NodeAction::Attach: return phrase("attach");
  case NodeAction::Detach:
  case NodeAction::DetachGracefully: return phrase("detach");
  case NodeAction::Drain: return phrase("drain");
  case NodeAction::Recover: return phrase("recover");
  case NodeAction::PromoteAndSwitchover: return phrase("switch over to");
  case NodeAction::Promote:
  case NodeAction::PromoteStandby:
  case NodeAction::ForcePromoteStandby: return phrase("promote");
  case NodeAction::PauseFailover:
  case NodeAction::ResumeFailover:
  case NodeAction::Pooler:
  case NodeAction::HandOver:
  case NodeAction::SignalPeers: break; // they name no node
  }
  return "run the command";
}

bool may_fail_back(const shmem::NodeView& view, int node, bool streams) {
  if (!view.has(node) || !streams || view.primary < 0) return false;
  const shmem::Node& it = view.at(node);
  return it.detached() && it.was_away && it.status == shmem::NodeStatus::Up &&
         it.role == shmem::NodeRole::Standby;
}

} // namespace weir::cluster

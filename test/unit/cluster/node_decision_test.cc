#include "cluster/nodes/node_decision.h"

#include <gtest/gtest.h>

#include <string>

namespace weir::cluster {
namespace {

using shmem::NodeAction;
using shmem::NodeAdmin;
using shmem::NodeRole;
using shmem::NodeStatus;
using shmem::NodeView;

// A primary, a standby, a standby that is down, one that is detached, one that may not be failed
// over, an unused slot.
NodeView six() {
  NodeView view;
  view.count = 6;
  view.primary = 0;
  for (std::size_t id = 0; id < 5; ++id) {
    view.nodes[id].status = NodeStatus::Up;
    view.nodes[id].role = id == 0 ? NodeRole::Primary : NodeRole::Standby;
  }
  view.nodes[2].status = NodeStatus::Down;
  view.nodes[3].admin = NodeAdmin::Detached;
  view.nodes[4].allow_to_failover = false;
  return view;
}

std::string told(const NodeView& view, NodeAction action, int node, bool streaming = true) {
  shmem::NodeRequest request;
  request.action = action;
  request.node = node;
  const NodeDecision decision = decide(view, request, streaming, 77);
  EXPECT_EQ(decision.accepted, decision.reason.empty());
  if (decision.hands_over) return "yes, when another has its place";
  return decision.accepted ? "yes" : decision.reason;
}

TEST(NodeDecision, Attach) {
  for (const int node : {0, 1, 2, 3, 4})
    EXPECT_EQ(told(six(), NodeAction::Attach, node), "yes") << node;
  for (const int node : {-1, 5, 6, 127, 128, 1000000, -2147483647})
    EXPECT_EQ(told(six(), NodeAction::Attach, node), "there is no node " + std::to_string(node));
}

TEST(NodeDecision, AStalledPrimaryMayBeReplaced) {
  NodeView view = six();
  EXPECT_NE(told(view, NodeAction::PromoteStandby, 1), "yes");
  view.nodes[0].storage_stalled = true;
  EXPECT_EQ(told(view, NodeAction::PromoteStandby, 1), "yes");
  EXPECT_EQ(lost_primary(view, 0), 0);
}

TEST(NodeDecision, Detach) {
  for (const NodeAction action : {NodeAction::Detach, NodeAction::DetachGracefully}) {
    EXPECT_EQ(told(six(), action, 1), "yes");
    EXPECT_EQ(told(six(), action, 2), "yes") << "it shall stay away when it is back";
    EXPECT_EQ(
        told(six(), action, 3),
        "invalid degenerate backend request, node id : 3 status: [3] is not valid for failover: it is detached already");
    EXPECT_EQ(
        told(six(), action, 4),
        "degenerate backend request for node_id: 4 from pid [77] is canceled because failover is disallowed on the node");
    EXPECT_EQ(told(six(), action, 5), "there is no node 5");
    EXPECT_EQ(told(six(), action, 0), "yes, when another has its place");
    EXPECT_EQ(told(six(), action, 0, false), "yes")
        << "without replication the next one takes its place";
  }
}

TEST(NodeDecision, APrimaryInDoubtIsAMatterOfFailover) {
  NodeView view = six();
  view.nodes[0].status = NodeStatus::Suspect;
  view.nodes[0].holds_place = true;
  for (const int primary : {0, -1}) {
    view.primary = primary;
    EXPECT_EQ(
        told(view, NodeAction::Detach, 0),
        "node 0 is the primary, and its health checks are failing; wait for the failover, or run PROMOTE NODE when it is down");
  }
}

TEST(NodeDecision, SomebodyMustBeLeft) {
  NodeView view = six();
  view.primary = -1;
  for (const std::size_t id : {0U, 4U}) view.nodes[id].status = NodeStatus::Down;
  EXPECT_EQ(told(view, NodeAction::Detach, 1), "node 1 is the only usable node");
  EXPECT_EQ(told(view, NodeAction::Detach, 2), "yes");
}

TEST(NodeDecision, Switchover) {
  const auto action = NodeAction::PromoteAndSwitchover;
  EXPECT_EQ(told(six(), action, 1), "yes");
  EXPECT_EQ(told(six(), action, 0),
            "specified node is already primary node, can't promote node id 0");
  EXPECT_EQ(told(six(), action, 2), "node 2 is not a healthy standby; see SHOW POOL_NODES");
  EXPECT_EQ(told(six(), action, 3), "node 3 is detached");
  EXPECT_EQ(told(six(), action, 4),
            "the backend_flag of node 4 or node 0 does not allow a switchover");
  EXPECT_EQ(told(six(), action, 5), "there is no node 5");
  EXPECT_NE(told(six(), action, 1, false), "yes");
  NodeView view = six();
  view.nodes[0].status = NodeStatus::Suspect;
  EXPECT_EQ(told(view, action, 1), "node 0, the primary, is not healthy: ");
  view.primary = -1;
  EXPECT_EQ(told(view, action, 1).find("there is no primary to switch over from"), 0U);
}

TEST(NodeDecision, WhichOfTwoIsThePrimary) {
  EXPECT_NE(told(six(), NodeAction::Promote, 1).find("node 1 is a standby"), std::string::npos);
  EXPECT_EQ(told(six(), NodeAction::Promote, 0),
            "specified node is already primary node, can't promote node id 0");
  NodeView view = six();
  view.nodes[1].role = NodeRole::Primary;
  view.nodes[1].status = NodeStatus::Suspect; // as a second one is
  for (const NodeAction action : {NodeAction::Promote, NodeAction::PromoteStandby})
    EXPECT_TRUE(told(view, action, 1).ends_with("run PROMOTE NODE 1 FORCE"));
  EXPECT_EQ(told(view, NodeAction::ForcePromoteStandby, 1), "yes");
}

TEST(FailBack, OnlyAStandbyThatWasAwayAndStreams) {
  NodeView view = six();
  shmem::Node& node = view.nodes[3];
  EXPECT_FALSE(may_fail_back(view, 3, true)) << "it was only detached, and works on";
  node.was_away = true;
  EXPECT_TRUE(may_fail_back(view, 3, true));
  EXPECT_FALSE(may_fail_back(view, 3, false));
  node.status = NodeStatus::Down;
  EXPECT_FALSE(may_fail_back(view, 3, true));
  node.status = NodeStatus::Up;
  node.role = NodeRole::Primary;
  EXPECT_FALSE(may_fail_back(view, 3, true));
  node.role = NodeRole::Standby;
  view.primary = -1;
  EXPECT_FALSE(may_fail_back(view, 3, true));
  EXPECT_FALSE(may_fail_back(six(), 1, true)) << "it is there";
  EXPECT_FALSE(may_fail_back(six(), 128, true));
}

} // namespace
} // namespace weir::cluster

#include "watchdog/agreement/member_checks.h"

#include <gtest/gtest.h>

#include "test/unit/watchdog/cluster.h"
#include "watchdog/isolation.h"

namespace weir::watchdog {
namespace {

// Each record goes through its text, as it does in etcd.
ClusterState with_nodes(const std::vector<std::string>& mine,
                        const std::vector<std::string>& theirs) {
  ClusterState state = cluster({"u", "u"});
  for (auto& [id, one] : state.members) {
    one.record.nodes.clear();
    for (const std::string& address : id == 0 ? mine : theirs)
      one.record.nodes.push_back({Seen::Up, 1, address});
    one.record = member_in(to_text(one.record)).value();
  }
  return state;
}

TEST(MemberChecks, NodeListsAreCompared) {
  const auto difference = [](const std::vector<std::string>& theirs) {
    return node_list_difference(with_nodes({"a:1", "b:1"}, theirs), 0);
  };
  EXPECT_EQ(difference({"a:1", "b:1"}), "");
  EXPECT_EQ(difference({"a:1", "localhost:1", ""}), "");
  EXPECT_EQ(difference({}), "") << "it has not listed its nodes yet";
  EXPECT_EQ(difference({"a:1"}), "node 1 is b:1 here, but missing on member 1");
  EXPECT_EQ(difference({"a:1", "b:1", "c:1"}), "node 2 is missing here, but c:1 on member 1");
  EXPECT_EQ(difference({"b:1", "a:1"}), "node 0 is a:1 here, but b:1 on member 1");
}

TEST(MemberChecks, AMemberThatLacksANodeIsFound) {
  const ClusterState state = with_nodes({"a:1", "b:1"}, {"a:1"});
  EXPECT_EQ(member_without(state, 0), -1);
  EXPECT_EQ(member_without(state, 1), 1);
}

TEST(MemberChecks, TheHolderHasSetTheAddress) {
  ClusterState state = with_nodes({}, {});
  MemberRecord& other = state.members.at(1).record;
  other.vip.held = true;
  EXPECT_EQ(vip_holder(state), -1);
  state.members.at(0).record.vip_is_set = true;
  EXPECT_EQ(vip_holder(state), 0);
}

TEST(MemberChecks, AHandoverNeedsAMemberThatCanServe) {
  ClusterState state = cluster({"uu", "uu", "du"});
  EXPECT_EQ(handover_obstacle(state, 0, -1), "");
  EXPECT_EQ(handover_obstacle(state, 0, 2), "member 2 cannot reach the primary");
  EXPECT_EQ(handover_obstacle(state, 0, 3), "member 3 is not a running proxy");
  state.members.erase(2);
  state.members.at(1).record.stands = false;
  EXPECT_EQ(handover_obstacle(state, 0, -1), "member 1 is stopping");
  state.members.erase(1);
  EXPECT_EQ(handover_obstacle(state, 0, -1), "no other proxy is running");
}

TEST(LastMember, ServesOnlyWhileTheStoppedOnesAreKnownToBeStopped) {
  using enum StoreMember;
  const auto serves = [](std::vector<StoreMember> members, int stopped) {
    return nobody_decides(
        {.members = std::move(members), .nodes = 2, .nodes_up = 2, .stopped = stopped});
  };
  EXPECT_TRUE(serves({There, Gone, Gone}, 2));
  EXPECT_FALSE(serves({There, Gone, Gone}, 1)) << "a firewall may reject";
  EXPECT_FALSE(serves({There, Gone, Silent}, 2));
}

} // namespace
} // namespace weir::watchdog

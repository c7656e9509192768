#include "cluster/nodes/drain_reply.h"

#include <gtest/gtest.h>

#include <memory>

namespace weir::cluster {
namespace {

using namespace std::chrono_literals;

std::string reply(const DrainFacts& facts) {
  const auto outcome = drain_reply(facts);
  return !outcome ? "waits"
                  : (outcome->accepted ? "yes: " : "no: ") + std::string(outcome->reason.view());
}

DrainFacts idle_node() {
  DrainFacts facts;
  facts.node = 1;
  facts.drain = {7, true};
  return facts;
}

TEST(DrainReplyTest, the_primary_fails_only_for_work_that_is_no_anchor) {
  DrainFacts facts = idle_node();
  facts.is_primary = true;
  facts.drain.idle = false;
  facts.work = {1, 123, 0};
  facts.waited = facts.limit = 5s;
  EXPECT_EQ(reply(facts), "waits");
  facts.counted_without_anchors = true;
  EXPECT_TRUE(reply(facts).starts_with("no: "));
  facts.abandoned = {1, {"a reader"}};
  EXPECT_TRUE(reply(facts).ends_with("whose writes will fail: a reader")) << reply(facts);
  facts.work = {};
  EXPECT_EQ(reply(facts), "waits");
  facts.waited = 7s;
  EXPECT_TRUE(reply(facts).starts_with("no: "));
}

TEST(DrainReplyTest, waits_for_clients_until_the_limit) {
  DrainFacts facts = idle_node();
  facts.drain.idle = false;
  facts.work = {2, 123, 0};
  facts.waited = 1h;
  EXPECT_EQ(reply(facts), "waits");
  facts.limit = 5s;
  EXPECT_EQ(
      reply(facts),
      "no: node 1 is not idle after 5 s: 2 clients have a statement or transaction in progress "
      "there (server process 123 and others). It keeps draining until ATTACH NODE 1");
  facts.drain.stamp = 8;
  EXPECT_EQ(reply(facts), "no: the node was attached again while the command was waiting");
}

TEST(DrainReplyTest, says_what_a_restart_will_do) {
  DrainFacts facts = idle_node();
  EXPECT_EQ(reply(facts), "yes: node 1 is drained until ATTACH NODE 1");
  facts.is_primary = true;
  facts.work.pinned = 1;
  EXPECT_EQ(reply(facts),
            "yes: node 1 is drained until ATTACH NODE 1; writes wait, and automatic failover is "
            "paused. A restart disconnects 1 pinned client (SHOW PINS)");
}

TEST(DrainReplyTest, waits_for_members_or_says_that_it_is_local) {
  DrainFacts facts = idle_node();
  facts.members = shmem::PeerDrain{6, -1, -1}; // the watchdog has not seen the command yet
  EXPECT_EQ(reply(facts), "waits");
  facts.members = shmem::PeerDrain{7, 2, -1};
  facts.waited = 1h;
  EXPECT_EQ(reply(facts), "waits");
  facts.members = shmem::PeerDrain{7, -1, -1};
  EXPECT_EQ(reply(facts), "yes: node 1 is drained until ATTACH NODE 1");
  facts.members = shmem::PeerDrain{7, -1, 2};
  EXPECT_EQ(
      reply(facts),
      "yes: node 1 is drained until ATTACH NODE 1, but not on member 2, which has not confirmed it");
  facts.lacks_quorum = facts.is_primary = true;
  EXPECT_EQ(
      reply(facts),
      "yes: node 1 is drained until ATTACH NODE 1, but only on this member, because the other "
      "members are unreachable. Run PAUSE FAILOVER before you stop the server");
}

TEST(DrainReplyTest, only_a_drained_primary_pauses_failover) {
  const auto view = std::make_unique<shmem::NodeView>();
  view->count = 2;
  view->primary = 0;
  view->at(0).hostname.assign("db0");
  view->at(0).port = 5432;
  view->at(1).drain.stamp = 1;
  EXPECT_EQ(drained_primary(*view, "db0:5432"), -1);
  view->primary = -1;
  EXPECT_EQ(drained_primary(*view, "db0:5432"), -1);
  view->at(0).drain.stamp = 1;
  EXPECT_EQ(drained_primary(*view, "db0:5432"), 0);
  EXPECT_EQ(drained_primary(*view, ""), -1);
  view->at(0).role = shmem::NodeRole::Primary;
  EXPECT_EQ(drained_primary(*view, ""), 0);
  view->at(0).admin = shmem::NodeAdmin::Fenced;
  EXPECT_EQ(drained_primary(*view, "db0:5432"), -1);
}

} // namespace
} // namespace weir::cluster

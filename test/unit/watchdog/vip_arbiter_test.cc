// Cases that the simulation lacks: a peer of release 0.1.0, and what must not interrupt the VIP.
#include "watchdog/vip/vip_arbiter.h"

#include <gtest/gtest.h>

#include "test/unit/watchdog/cluster.h"

namespace weir::watchdog {
namespace {

class VipArbiterTest : public testing::Test {
protected:
  VipArbiterTest() { facts_.primary = 0; }

  // Every heartbeat gets the lock for `session`; 0: none does.
  void pass(int milliseconds, int session) {
    for (int passed = 0; passed < milliseconds; passed += 100) {
      facts_.now += Milliseconds(100);
      if (quorum_) facts_.heard = facts_.contact = facts_.now;
      if (facts_.leads) facts_.address_until = facts_.now + times_.renewal_window;
      arbiter_.on_heartbeat({arbiter_.lock_node(), session, session != 0, facts_.now}, facts_.now);
      arbiter_.update(state_, facts_);
    }
  }
  bool renews() const { return facts_.now < arbiter_.renew_until(); }

  const LeaseTimes times_;
  VipArbiter arbiter_{0, true, times_, 1};
  ClusterState state_ = cluster({"u", "u"});
  VipFacts facts_{Monotonic(std::chrono::hours(1))};
  bool quorum_ = true;
};

TEST_F(VipArbiterTest, a_leader_without_the_pair_rules_is_not_challenged_and_is_waited_out) {
  state_.leader = Leader{1, 5, 71, false};
  pass(20000, 7);
  EXPECT_FALSE(arbiter_.holds());
  quorum_ = false;
  pass(6500, 7);
  EXPECT_FALSE(arbiter_.holds());
  pass(1000, 7);
  EXPECT_TRUE(renews());
}

TEST_F(VipArbiterTest, the_leader_needs_no_pong_from_such_a_peer_and_outlasts_it) {
  state_.leader = Leader{0, 5, 70, true};
  facts_.leads = true;
  pass(100, 0);
  EXPECT_TRUE(renews());
  pass(200, 7);
  facts_.leads = quorum_ = false;
  pass(1000, 7);
  EXPECT_TRUE(renews());
}

TEST_F(VipArbiterTest, a_lock_that_is_regained_soon_needs_no_new_wait) {
  quorum_ = false;
  state_ = {};
  pass(5000, 7);
  pass(1000, 0);
  EXPECT_TRUE(arbiter_.holds() && !renews());
  pass(100, 8);
  EXPECT_TRUE(renews());
  pass(3000, 0);
  pass(2500, 9);
  EXPECT_FALSE(arbiter_.holds());
  pass(700, 9);
  EXPECT_TRUE(renews());
}

TEST_F(VipArbiterTest, only_a_recent_change_of_the_primary_lengthens_the_wait) {
  quorum_ = false;
  state_ = {};
  pass(5000, 7);
  facts_.primary = 1;
  pass(5000, 8);
  EXPECT_FALSE(arbiter_.holds());
  pass(1000, 8);
  EXPECT_TRUE(renews());
  facts_.primary = 2;
  pass(10000, 0);
  pass(3100, 9);
  EXPECT_TRUE(renews());
}

TEST_F(VipArbiterTest, a_leader_without_a_primary_needs_the_pong) {
  MemberRecord& peer = state_.members.at(1).record;
  peer.pair = true;
  state_.leader = Leader{0, 5, 70, false};
  facts_.leads = true;
  facts_.primary = -1;
  pass(10000, 0);
  EXPECT_FALSE(arbiter_.holds());
  pass(200, 0);
  peer.vip.pong = arbiter_.claim().ping;
  pass(100, 0);
  EXPECT_TRUE(arbiter_.holds());
}

TEST(VipArbiterOfThree, a_long_right_ends_with_a_revoked_lease) {
  LeaseTimes times;
  times.grace = Milliseconds(27000);
  VipArbiter arbiter(0, false, times, 1);
  const ClusterState state = cluster({"u", "u", "u"});
  VipFacts facts{Monotonic(std::chrono::hours(1))};
  facts.stretch = times.stretch();
  const auto pass = [&](int turns) {
    for (; turns > 0; --turns) {
      facts.heard = facts.contact = facts.now += Milliseconds(100);
      facts.address_until =
          facts.leads ? facts.now + times.renewal_window + facts.stretch : Monotonic{};
      arbiter.update(state, facts);
    }
  };
  facts.leads = true;
  pass(50);
  EXPECT_GT(arbiter.renew_until(), facts.now + times.stretch());
  facts.leads = false;
  pass(1);
  EXPECT_LE(arbiter.renew_until(), facts.now);
  pass(20);
  EXPECT_FALSE(arbiter.holds());
}

} // namespace
} // namespace weir::watchdog

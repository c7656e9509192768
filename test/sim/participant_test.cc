// Single situations of a participant, over the fake store.
#include "watchdog/agreement/participant.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "test/sim/fake_store.h"

namespace weir::sim {
namespace {

using watchdog::Agreed;
using watchdog::Decision;
using watchdog::Participant;
using watchdog::WatchdogState;
using watchdog::What;

class ParticipantTest : public testing::Test {
protected:
  struct One {
    Link link;
    std::unique_ptr<FakeKv> kv;
    std::unique_ptr<Participant> pgweir;
    std::vector<Decision> decided;
    int replaced = 0;
    std::vector<std::string> said;
  };

  One& start(int id, int priority = 1) {
    ones_.push_back(std::make_unique<One>());
    One& one = *ones_.back();
    one.link.slow = 0;
    one.kv = std::make_unique<FakeKv>(
        store_, time_, random_, one.link,
        [this](Monotonic when, std::function<void()> what) { time_.at(when, std::move(what)); });
    watchdog::ParticipantSettings settings;
    settings.self = id;
    settings.keys = {"/weir/", 3};
    settings.record.priority = priority;
    settings.instance = "run" + std::to_string(ones_.size());
    one.pgweir = std::make_unique<Participant>(
        *one.kv, std::move(settings),
        Participant::Owner{[this] { return time_.now(); },
                           [&one](const Decision& decision) { one.decided.push_back(decision); },
                           [&one](const Agreed&) { ++one.replaced; },
                           [&one](const std::string& text) { one.said.push_back(text); }});
    one.pgweir->see({{watchdog::Seen::Up, 1}, {watchdog::Seen::Up, 1}}, 0);
    return one;
  }
  void pass(int milliseconds) {
    for (int i = 0; i < milliseconds; i += 100) {
      for (auto& one : ones_) {
        if (one->pgweir) one->pgweir->tick();
      }
      time_.run_until(time_.now() + Milliseconds(100), [] {});
    }
  }

  VirtualTime time_;
  Random random_{5};
  FakeStore store_{time_, random_};
  std::vector<std::unique_ptr<One>> ones_;
};

TEST_F(ParticipantTest, a_member_does_not_lead_beside_one_that_is_too_old) {
  const watchdog::Keys keys{"/weir/", 3};
  One& one = start(0);
  for (const char* record : {R"({"name":"0.1.0"})", R"({"format":2})"}) {
    pass(2000);
    ASSERT_TRUE(one.pgweir->may_hold_address());
    one.said.clear();
    store_.commit({{}, {{keys.member(1), record, 0}}, {}});
    pass(10000);
    EXPECT_TRUE(one.pgweir->yields());
    EXPECT_FALSE(one.pgweir->cluster().leader) << "the old member may take the lead";
    EXPECT_GT(one.pgweir->in_touch_until(), time_.now()) << "its own clients may still write";
    EXPECT_NE(one.said.at(0).find("upgrade every member to 1.0.0 first"), std::string::npos);

    store_.commit({{}, {}, {{keys.member(1), {}}}});
    pass(2500);
    EXPECT_TRUE(one.pgweir->yields()) << "the old member's VIP may not have expired";
    EXPECT_FALSE(one.pgweir->leads());
  }
}

TEST_F(ParticipantTest, an_unreadable_record_is_not_taken_for_an_old_member) {
  store_.commit({{}, {{"/weir/members/1", "{", 0}}, {}});
  One& one = start(0);
  pass(2000);
  EXPECT_TRUE(one.pgweir->may_hold_address());
  EXPECT_EQ(one.replaced, 1);
}

TEST_F(ParticipantTest, a_leader_that_cannot_read_the_store_gives_up_the_lead) {
  One& one = start(0, 9);
  One& other = start(1);
  pass(2000);
  ASSERT_TRUE(one.pgweir->leads());
  one.link.may_read = false;
  pass(8000);
  EXPECT_TRUE(other.pgweir->leads());
  EXPECT_LT(one.pgweir->in_touch_until(), time_.now());
}

TEST_F(ParticipantTest, the_latest_pause_stamp_is_stored) {
  One& one = start(0);
  One& other = start(1);
  one.pgweir->pause(41);
  other.pgweir->pause(7);
  pass(1000);
  EXPECT_EQ(other.pgweir->cluster().pause_stamp, 41);
}

TEST_F(ParticipantTest, a_planned_stop_hands_over_at_once) {
  One& one = start(0, 9);
  pass(3000);
  One& other = start(1);
  pass(1000);
  one.pgweir->use_address(true);
  one.pgweir->hand_over();
  pass(1000);
  EXPECT_FALSE(other.pgweir->leads()); // the address is still in use
  EXPECT_FALSE(one.pgweir->may_hold_address());
  one.pgweir->use_address(false);
  pass(300);
  EXPECT_TRUE(other.pgweir->may_hold_address());
  EXPECT_GT(one.pgweir->in_touch_until(), time_.now()); // its clients may go on
  one.pgweir->leave();
  pass(300);
  EXPECT_TRUE(one.pgweir->left());
  EXPECT_EQ(other.pgweir->cluster().left, (std::set<int>{0}));
  EXPECT_EQ(other.pgweir->cluster().members.size(), 1U);
}

TEST_F(ParticipantTest, what_anybody_asks_is_decided_once_and_told_to_all) {
  One& one = start(0);
  One& other = start(1);
  pass(1000);
  const std::string token =
      other.pgweir->ask({{}, What::Detach, 1, -1, "admin"}, Milliseconds(2000));
  pass(500);
  ASSERT_EQ(one.decided.size(), 1U);
  EXPECT_EQ(one.decided, other.decided);
  EXPECT_EQ(other.decided[0].token, token);
  EXPECT_EQ(other.decided[0].by, 1);
  pass(3000);
  EXPECT_EQ(one.decided.size(), 1U);
}

TEST_F(ParticipantTest, without_a_quorum_nobody_leads_and_nothing_is_decided) {
  One& one = start(0);
  pass(3000);
  EXPECT_TRUE(one.pgweir->leads());
  store_.set_quorum(false);
  one.pgweir->see({{watchdog::Seen::Down, 1}, {watchdog::Seen::Up, 1}}, 0);
  pass(2500);
  EXPECT_FALSE(one.pgweir->leads());
  EXPECT_LE(one.pgweir->in_touch_until(), time_.now());
  pass(1500);
  EXPECT_EQ(one.pgweir->state(), WatchdogState::NoQuorum);
  EXPECT_TRUE(one.decided.empty());
  store_.set_quorum(true);
  pass(1500);
  EXPECT_TRUE(one.pgweir->leads());
  ASSERT_EQ(one.decided.size(), 1U);
  EXPECT_EQ(one.decided[0].what, What::Down);
}

// pgpool_node_id copied with the configuration.
TEST_F(ParticipantTest, a_second_one_with_the_same_id_keeps_out) {
  One& one = start(0);
  pass(3000);
  One& twin = start(0);
  pass(5000);
  EXPECT_TRUE(one.pgweir->leads());
  EXPECT_FALSE(twin.pgweir->leads());
  EXPECT_EQ(twin.pgweir->in_touch_until(), Monotonic{});
  ASSERT_FALSE(twin.said.empty());
  EXPECT_NE(twin.said.back().find("another member with pgpool_node_id 0"), std::string::npos);
}

TEST_F(ParticipantTest, a_restarted_leader_reports_no_leader_until_one_is_elected) {
  One& killed = start(0);
  pass(3000);
  ASSERT_EQ(killed.pgweir->leader(), 0);
  killed.pgweir.reset();
  One& restarted = start(0);
  pass(500);
  ASSERT_TRUE(restarted.pgweir->cluster().leader.has_value());
  EXPECT_EQ(restarted.pgweir->leader(), -1);
  pass(10000);
  EXPECT_EQ(restarted.pgweir->leader(), 0);
}

TEST_F(ParticipantTest, what_was_decided_outlives_an_emptied_store) {
  One& one = start(0);
  pass(1000);
  one.pgweir->ask({{}, What::Detach, 1, -1, "admin"}, Milliseconds(2000));
  pass(500);
  store_.commit({{}, {}, {{"/weir/agreed", {}}}});
  pass(2000);
  EXPECT_TRUE(one.pgweir->cluster().agreed.node(1).detached);
  EXPECT_EQ(one.decided.size(), 1U);
  EXPECT_EQ(one.replaced, 1);
}

TEST_F(ParticipantTest, a_damaged_value_stops_decisions_and_is_told) {
  One& one = start(0);
  pass(1000);
  store_.commit({{}, {{"/weir/agreed", "{\"serial\":", 0}}, {}});
  one.pgweir->see({{watchdog::Seen::Down, 1}, {watchdog::Seen::Up, 1}}, 0);
  pass(2000);
  EXPECT_TRUE(one.decided.empty());
  EXPECT_EQ(one.said.back(), "watchdog: etcd contains an unreadable value: /weir/agreed");
}

// An idle cluster costs the store the same whatever the pgweirs do: no key changes.
TEST_F(ParticipantTest, an_idle_cluster_writes_nothing) {
  start(0);
  start(1);
  pass(4000);
  const watchdog::Revision before = store_.get({"/", {}}).revision;
  pass(20000);
  EXPECT_EQ(store_.get({"/", {}}).revision, before);
}

TEST_F(ParticipantTest, who_was_outvoted_waits_for_the_other_to_come_back) {
  One& one = start(0);
  One& other = start(1);
  one.pgweir->see({{watchdog::Seen::Down, 1}}, 0);
  other.pgweir->see({{watchdog::Seen::Up, 1}}, 0);
  pass(10000);
  other.pgweir->leave();
  pass(30000);
  ASSERT_TRUE(one.pgweir->leads());
  EXPECT_FALSE(one.pgweir->cluster().agreed.node(0).down);
  pass(40000);
  EXPECT_TRUE(one.pgweir->cluster().agreed.node(0).down) << "but not for ever";
}

} // namespace
} // namespace weir::sim

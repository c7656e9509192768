#include "watchdog/agreement/leadership.h"

#include <gtest/gtest.h>

#include <functional>

#include "test/unit/watchdog/cluster.h"

namespace weir::watchdog {
namespace {

const LeaseTimes kTimes{Milliseconds(3000), Milliseconds(500), Milliseconds(750),
                        Milliseconds(2500), Milliseconds(700)};
constexpr Monotonic kNow{std::chrono::seconds(1000)};

TEST(leadership, our_lease_ends_before_the_stores) {
  EXPECT_EQ(lease_end(kNow, Milliseconds(3000), kTimes), kNow + Milliseconds(2250));
  EXPECT_EQ(lease_end(kNow, Milliseconds(5000), kTimes), kNow + Milliseconds(4250));
}

// The last renewal by the old leader, the kernel's time for it, and the end of the lease in the
// store, from one moment on.
TEST(leadership, the_address_is_gone_when_it_is_taken) {
  EXPECT_GT(kTimes.ttl + address_wait(false, kTimes), kTimes.renewal_window + kTimes.address_life);
  EXPECT_EQ(address_wait(true, kTimes), Milliseconds(0));
}

struct Row {
  const char* name;
  // of a follower in a cluster of three that pgweir 1 leads
  std::function<void(ClusterState&, LeadershipFacts&)> change;
  LeadershipStep expected;
};

ClusterState led_by(int id) {
  ClusterState state = cluster({"uu", "uu", "uu"});
  state.leader = Leader{id, 40, 70 + id, false};
  return state;
}

void free_for(ClusterState& state, LeadershipFacts& facts, int milliseconds) {
  state.leader.reset();
  facts.free_since = kNow - Milliseconds(milliseconds);
}

TEST(leadership, table) {
  using Act = LeadershipAct;
  using State = WatchdogState;
  using Why = Resignation;
  const Row rows[] = {
      {"follows", [](auto&, auto&) {}, {State::Follower, Act::None}},
      {"has heard nothing yet",
       [](auto&, auto& facts) { facts.heard = {}; },
       {State::Joining, Act::None}},
      {"has heard nothing for long",
       [](auto&, auto& facts) { facts.heard = kNow - Milliseconds(3001); },
       {State::NoQuorum, Act::None}},
      {"nobody leads, and it is first in the line",
       [](auto& state, auto& facts) { free_for(state, facts, 0); },
       {State::Follower, Act::Campaign}},
      {"there is a better one",
       [](auto& state, auto& facts) {
         free_for(state, facts, 600);
         state.members.at(2).record.priority = 2;
       },
       {State::Follower, Act::None}},
      {"which does not take it",
       [](auto& state, auto& facts) {
         free_for(state, facts, 700);
         state.members.at(2).record.priority = 2;
       },
       {State::Follower, Act::Campaign}},
      {"the better one is being stopped",
       [](auto& state, auto& facts) {
         free_for(state, facts, 0);
         state.members.at(2).record.priority = 2;
         state.members.at(2).record.stands = false;
       },
       {State::Follower, Act::Campaign}},
      {"the better one has no network",
       [](auto& state, auto& facts) {
         free_for(state, facts, 0);
         state.members.at(2).record.priority = 2;
         state.members.at(2).record.reached = false;
       },
       {State::Follower, Act::Campaign}},
      {"leads, and has no network",
       [](auto& state, auto&) {
         state = led_by(0);
         state.members.at(0).record.reached = false;
       },
       {State::Follower, Act::Release, Why::Unfit}},
      {"leads, and nobody has one",
       [](auto& state, auto&) {
         state = led_by(0);
         for (auto& [id, member] : state.members) member.record.reached = false;
       },
       {State::Leader, Act::None}},
      {"nobody leads, but its own lease is over",
       [](auto& state, auto& facts) {
         free_for(state, facts, 5000);
         facts.lease_until = kNow;
       },
       {State::Follower, Act::None}},
      {"nobody leads, but it is not in the list yet",
       [](auto& state, auto& facts) {
         free_for(state, facts, 5000);
         state.members.erase(0);
       },
       {State::Follower, Act::None}},
      {"leads", [](auto& state, auto&) { state = led_by(0); }, {State::Leader, Act::None}},
      {"a better one comes",
       [](auto& state, auto&) {
         state = led_by(0);
         state.members.at(2).record.priority = 9;
       },
       {State::Leader, Act::None}},
      {"has the key, but by its own clock the lease is over",
       [](auto& state, auto& facts) {
         state = led_by(0);
         facts.lease_until = kNow;
       },
       {State::Follower, Act::None}},
      {"has the key under a lease of before",
       [](auto& state, auto& facts) {
         state = led_by(0);
         facts.lease = 99;
       },
       {State::Follower, Act::None}},
      {"is being stopped and has the address",
       [](auto& state, auto& facts) {
         state = led_by(0);
         facts.leaving = true;
         facts.address_is_free = false;
       },
       {State::Leaving, Act::None, Why::Stop}},
      {"is being stopped and has given it up",
       [](auto& state, auto& facts) {
         state = led_by(0);
         facts.leaving = true;
       },
       {State::Leaving, Act::Release, Why::Stop}},
      {"alone does not see the primary",
       [](auto& state, auto&) {
         state = led_by(0);
         state.members.at(0) = member("du");
       },
       {State::Follower, Act::Release, Why::Blind}},
      {"has noticed the loss of the primary a moment before the others",
       [](auto& state, auto& facts) {
         state = led_by(0);
         state.members.at(0) = member("du");
         facts.blind_since = kNow - Milliseconds(2999);
       },
       {State::Leader, Act::None}},
      {"is the last to notice that the primary is back",
       [](auto& state, auto& facts) {
         state = led_by(0);
         state.members.at(0) = member("du");
         state.agreed.nodes = {{.down = true}};
         facts.blind_since = kNow - Milliseconds(11000);
       },
       {State::Leader, Act::None}},
      {"is asked for a handover",
       [](auto& state, auto& facts) {
         state = led_by(0);
         facts.steps_aside = true;
       },
       {State::Follower, Act::Release, Why::Handover}},
      {"has stepped aside, and does not take the free key",
       [](auto& state, auto& facts) {
         free_for(state, facts, 5000);
         facts.steps_aside = true;
       },
       {State::Follower, Act::None}},
      {"is first in the line, but another was named",
       [](auto& state, auto& facts) {
         free_for(state, facts, 0);
         state.members.at(1).record.successor = 2;
       },
       {State::Follower, Act::None}},
      {"has begun to give up this term, and sees it again",
       [](auto& state, auto& facts) {
         state = led_by(0);
         facts.given_up = 40;
       },
       {State::Follower, Act::Release, Why::Begun}},
  };
  for (const Row& row : rows) {
    ClusterState state = led_by(1);
    LeadershipFacts facts;
    facts.now = kNow;
    facts.lease = 70;
    facts.lease_until = kNow + Milliseconds(1000);
    facts.heard = kNow - Milliseconds(900);
    row.change(state, facts);
    const LeadershipStep is = step(state, 0, facts, kTimes);
    EXPECT_EQ(enum_name(is.state), enum_name(row.expected.state)) << row.name;
    EXPECT_EQ(enum_name(is.act), enum_name(row.expected.act)) << row.name;
    EXPECT_EQ(is.resign, row.expected.resign) << row.name;
  }
}

TEST(leadership, everybody_has_a_place_of_his_own_in_the_line) {
  ClusterState state = cluster({"uu", "uu", "uu", "du"});
  state.members.at(2).record.priority = 5;
  state.members.at(3).record.priority = 9; // but it does not see the primary
  EXPECT_EQ(rank(state, 2), 0);
  EXPECT_EQ(rank(state, 0), 1);
  EXPECT_EQ(rank(state, 1), 2);
  EXPECT_EQ(rank(state, 3), 3);
}

TEST(leadership, the_key_is_taken_only_as_it_was_seen) {
  const Keys keys{"/w/", 3};
  ClusterState state = cluster({"u"});
  EXPECT_EQ(leader_in(campaign(keys, state, 0, 70).puts[0].value), (LeaderRecord{0, false}));
  EXPECT_TRUE(campaign(keys, state, 0, 70).deletes.empty());
  state.released = 12;
  const Transaction clean = campaign(keys, state, 0, 70);
  EXPECT_EQ(leader_in(clean.puts[0].value), (LeaderRecord{0, true}));
  EXPECT_EQ(clean.puts[0].lease, 70);
  ASSERT_EQ(clean.compares.size(), 2U);
  EXPECT_EQ(clean.compares[0].is, 0);
  EXPECT_EQ(clean.compares[1].is, 12);
  EXPECT_EQ(clean.deletes, (std::vector<KeyRange>{{"/w/released", {}}}));
  EXPECT_EQ(release(keys, 40, 0, true).puts.size(), 1U);
  EXPECT_TRUE(release(keys, 40, 0, false).puts.empty());
}

} // namespace
} // namespace weir::watchdog

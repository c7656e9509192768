#include "cluster/failover/failover_plan.h"

#include <gtest/gtest.h>

#include <sstream>
#include <string>
#include <vector>

namespace weir::cluster {
namespace {

using shmem::Belief;
using shmem::NodeAdmin;
using shmem::NodeRole;
using shmem::NodeStatus;
using Verdict = FailoverPlan::Verdict;

struct World {
  shmem::NodeView view;
  std::vector<shmem::Observation> observations;
};

// One word a node: STATE timeline ':' lsn ['@' asked at]. STATE: P a writable server, S a standby;
// p and s down, q and t in doubt. Behind it: d detached, f fenced and detached, n
// DISALLOW_TO_FAILOVER, y commits wait for standbys, r it receives WAL.
World world(const std::string& text, int primary = -1) {
  World made;
  std::istringstream words(text);
  for (std::string word; words >> word;) {
    shmem::Node node;
    shmem::Observation seen;
    const char state = word[0];
    const bool writable = std::string("Ppq").find(state) != std::string::npos;
    node.port = 5432;
    node.role = writable ? NodeRole::Primary : NodeRole::Standby;
    node.status = state == 'P' || state == 'S'   ? NodeStatus::Up
                  : state == 'p' || state == 's' ? NodeStatus::Down
                                                 : NodeStatus::Suspect;
    seen.belief = node.status == NodeStatus::Up     ? Belief::Up
                  : node.status == NodeStatus::Down ? Belief::Down
                                                    : Belief::Doubtful;
    seen.in_recovery = writable ? 0 : 1;
    std::size_t at = 1;
    const auto number = [&] {
      std::size_t used = 0;
      const int value = std::stoi(word.substr(at), &used);
      at += used;
      return value;
    };
    seen.timeline = static_cast<std::uint32_t>(number());
    ++at;
    seen.lsn = static_cast<std::uint64_t>(number());
    seen.asked_at_ms = 1000;
    if (at < word.size() && word[at] == '@') {
      ++at;
      seen.asked_at_ms = number();
    }
    const std::string flags = word.substr(at);
    const auto has = [&](char flag) { return flags.find(flag) != std::string::npos; };
    if (has('d')) node.admin = NodeAdmin::Detached;
    if (has('f')) node.admin = NodeAdmin::Fenced;
    node.allow_to_failover = !has('n');
    seen.synchronous = has('y');
    seen.streams = has('r');
    made.view.nodes.at(static_cast<std::size_t>(made.view.count++)) = node;
    made.observations.push_back(seen);
  }
  made.view.primary = primary;
  return made;
}

// "promote N", "wait" or "nothing", and the reason behind it.
std::string told(const FailoverPlan& plan) {
  const std::string what = plan.verdict == Verdict::Promote
                               ? "promote " + std::to_string(plan.candidate)
                           : plan.verdict == Verdict::Wait ? "wait"
                                                           : "nothing";
  return plan.reason.empty() ? what : what + ": " + plan.reason;
}

struct Row {
  const char* what;
  const char* nodes;
  const char* told; // its beginning
  FailoverFacts facts = {0, 1000, 0, {}};
  std::uint64_t max_lag = 1000;
  std::vector<std::int64_t> priorities = {};
};

TEST(FailoverPlan, a_standby_that_had_stopped_streaming_is_left_out) {
  struct Case {
    const char* nodes;
    std::int64_t disconnected_at;
    std::int64_t moved_at;
    const char* told;
  };
  // The primary last answered at 9000.
  for (const Case& one : {
           Case{"p1:500@9000 S1:500@9999", 9100, 1, "promote 1"},
           Case{"p1:500@9000 S1:500@9999", 8900, 1, "nothing: node 1 had stopped streaming"},
           Case{"p1:500@9000 S1:400@9999", 0, 8500, "promote 1"},
           Case{"p1:500@9000 S1:400@9999", 0, 5000, "nothing: node 1 had stopped streaming"},
           Case{"p1:500@9000 S1:500@9999 S1:500@9999", 8900, 1, "promote 2"},
       }) {
    World made = world(one.nodes);
    made.observations[1].disconnected_at_ms = one.disconnected_at;
    made.observations[1].lsn_moved_at_ms = one.moved_at;
    const std::string plan =
        told(plan_failover(made.view, made.observations, {0, 1000, 0, {}}, {}));
    EXPECT_TRUE(plan.starts_with(one.told)) << one.nodes << ": " << plan;
  }
}

TEST(FailoverPlan, the_stored_primary_counts_after_a_restart) {
  struct Case {
    const char* nodes;
    LastPrimary stored;
    const char* told;
  };
  for (const Case& one : {
           Case{"p0:0@0 S1:400 S1:500", {":1", 1, 0, false, {":2", ":3"}}, "promote 2"},
           Case{"p0:0@0 S1:400 S1:500", {":1", 1, 0, false, {":2"}}, "promote 1"},
           Case{"p0:0@0 S1:400 S1:500", {":1", 1, 0, false, {}}, "nothing: node 2 had stopped"},
           Case{"p0:0@0 S1:400 S1:500", {":1", 1, 7, false, {":2"}}, "nothing"},
           Case{"p0:0@0 S1:400 S1:500", {":9", 1, 0, false, {":2"}}, "nothing: node 0 has never"},
           Case{"p0:0@0 S1:400 S2:500",
                {":1", 1, 0, false, {":2"}},
                "nothing: node 2 is on a later timeline"},
           Case{"p0:0@0 S1:400 s0:0@0", {":1", 1, 0, false, {":2", ":3"}}, "promote 1"},
           Case{"p0:0@0 S1:400 s0:0@0",
                {":1", 1, 0, true, {":2", ":3"}},
                "nothing: node 2 is unavailable"},
       }) {
    World made = world(one.nodes);
    for (std::size_t id = 0; id < 3; ++id) made.view.nodes[id].port = static_cast<int>(id) + 1;
    const std::string plan =
        told(plan_failover(made.view, made.observations, {0, 1000, 0, {}, {}, one.stored}, {}));
    EXPECT_TRUE(plan.starts_with(one.told)) << one.nodes << ": " << plan;
  }
}

TEST(FailoverPlan, after_a_restart_the_lag_is_measured_from_the_other_standbys) {
  World made = world("p0:0@0 S1:400 S1:500");
  for (std::size_t id = 0; id < 3; ++id) made.view.nodes[id].port = static_cast<int>(id) + 1;
  const LastPrimary stored{":1", 1, 0, false, {":2"}};
  const auto plan = [&](std::uint64_t max_lag) {
    return told(
        plan_failover(made.view, made.observations, {0, 1000, 0, {}, {}, stored}, {max_lag, {}}));
  };
  EXPECT_TRUE(plan(1000).starts_with("promote 1")) << plan(1000);
  EXPECT_TRUE(plan(50).starts_with("nothing: the best standby, node 1, lacks")) << plan(50);
}

TEST(FailoverPlan, who_takes_the_place) {
  for (
      const Row& row : {
          Row{"equal: the lowest id", "p1:500 S1:500 S1:500", "promote 1"},
          Row{"the most WAL", "p1:500 S1:400 S1:500", "promote 2"},
          Row{"the highest timeline before that", "p2:500 S1:500 S2:400", "promote 2"},
          Row{"an unknown timeline is not the lowest", "p2:500 S2:400 S0:500", "promote 2"},
          Row{"not the one that is down", "p1:500 s1:500 S1:500", "promote 2"},
          Row{"not the one that is detached", "p1:500 S1:500d S1:500", "promote 2"},
          Row{"a standby that DISALLOW_TO_FAILOVER keeps attached may rise", "p1:500 S1:500n",
              "promote 1"},
          Row{"not the one that could not be promoted",
              "p1:500 S1:500 S1:500",
              "promote 2",
              {0, 1000, 0, {1}}},
          Row{"one in doubt is not waited for", "p1:500 t1:500 S1:500", "promote 2"},
          Row{"... unless commits waited for standbys", "p1:500y t1:500 S1:500",
              "wait: node 1 does not respond"},
          Row{"all know as much", "p1:500y s1:500 S1:500", "promote 2"},
          Row{"a dead one had more: it may be lost", "p1:500 s1:500 S1:499", "promote 2"},
          Row{"... but not what clients were told of", "p1:500y s1:500 S1:499",
              "nothing: node 2 has WAL up to 0/1F3, but node 1 had WAL up to 0/1F4"},
          Row{"... nor what one that could not be promoted has",
              "p1:500y S1:500 S1:499",
              "nothing: node 2",
              {0, 1000, 0, {1}}},
          Row{"who was promoted before had more",
              "p2:500y S1:450",
              "nothing: node 1 has WAL up to 0/1C2, but the previous candidate",
              {0, 1000, 451, {}}},
          Row{"... or not", "p2:500y S1:451", "promote 1", {0, 1000, 451, {}}},
          Row{"one that went with the primary may have more", "p1:500y s1:400 S1:400",
              "nothing: node 2 lacks 100 bytes of WAL that the unavailable node 1"},
          Row{"... and one that was never seen", "p1:500@9000y s0:0@0 S1:400",
              "nothing: node 2 lacks"},
          Row{"... but not one that was gone long before", "p1:500@9000y s1:300 S1:400",
              "promote 2"},
          Row{"a mistyped address", "p0:0@0 S1:500", "nothing: node 0 has never responded"},
          Row{"too far behind", "p1:5000 S1:3999",
              "nothing: the best standby, node 1, lacks 1001 bytes"},
          Row{"just not too far", "p1:5000 S1:4000",
              "promote 1: this standby has WAL up to 0/FA0 on timeline 1, 1000 bytes behind the primary's last known position"},
          Row{"equal: the highest priority",
              "p1:500 S1:500 S1:500 S1:500",
              "promote 2",
              {0, 1000, 0, {}},
              0,
              {1, 1, 3, 2}},
          Row{"WAL counts for more",
              "p1:500 S1:400 S1:500",
              "promote 2",
              {0, 1000, 0, {}},
              0,
              {1, 9}},
          Row{"one that is never promoted",
              "p1:500 S1:500 S1:400",
              "promote 2",
              {0, 1000, 0, {}},
              0,
              {1, 0}},
          Row{"... though it has what the other lacks",
              "p1:500y S1:500 S1:400",
              "nothing: node 2 has WAL up to",
              {0, 1000, 0, {}},
              0,
              {1, 0}},
          Row{"nobody else is there",
              "p1:500 S1:500 s1:500",
              "nothing: every healthy standby has",
              {0, 1000, 0, {}},
              0,
              {1, 0}},
          Row{"who was told before is told again",
              "p1:500 S1:500 S1:400",
              "promote 2: an earlier attempt to promote it",
              {0, 1000, 0, {}, {2}}},
          Row{"... even where its position is not known yet",
              "p1:500y S1:500 S1:400@1",
              "promote 2",
              {0, 1000, 0, {}, {2}}},
          Row{"... the last one first",
              "p1:500 S1:500 S1:400 S1:400",
              "promote 3",
              {0, 1000, 0, {}, {3, 2}}},
          Row{"... and waited for",
              "p1:500 S1:500 t1:400",
              "wait: the promotion of node 2 was already requested",
              {0, 1000, 0, {}, {2}}},
          Row{"... unless it is gone, detached or tried",
              "p1:500 S1:500 s1:500 S1:500d S1:500",
              "promote 1",
              {0, 1000, 0, {4}, {0, 2, 3, 4, 9}}},
          Row{"without a limit", "p1:5000 S1:1", "promote 1", {0, 1000, 0, {}}, 0},
      }) {
    const World now = world(row.nodes);
    const std::string said =
        told(plan_failover(now.view, now.observations, row.facts, {row.max_lag, row.priorities}));
    EXPECT_TRUE(said.starts_with(row.told)) << row.what << ": " << said;
  }
}

TEST(FailoverPlan, when_nothing_is_done) {
  for (const Row& row : {
           Row{"the primary is only in doubt", "q1:500 S1:500",
               "wait: node 0 is not known to be down"},
           Row{"the primary is up, and something else is wrong", "P1:500 S1:500", "wait"},
           Row{"nobody is to do anything about it", "p1:500n S1:500",
               "nothing: node 0 has the flag"},
           Row{"there was none",
               "p1:500 S1:500",
               "nothing: no primary has been seen",
               {-1, 0, 0, {}}},
           Row{"there is no such node any more",
               "S1:500 S1:500",
               "nothing: no primary has been seen",
               {5, 0, 0, {}}},
           Row{"all were tried",
               "p1:500 S1:500",
               "nothing: no other standby can be promoted",
               {0, 1000, 0, {1}}},
           Row{"all standbys are down", "p1:500 s1:500 s1:500",
               "nothing: there is no healthy standby"},
           Row{"a second writable server is no standby", "p1:500 q1:500",
               "nothing: there is no healthy standby"},
           Row{"positions from before", "p1:500 S1:500@999 S1:500",
               "wait: the WAL position of node 1"},
           Row{"positions that do not matter", "p1:500 S1:500@999d S1:500", "promote 2"},
       }) {
    const World now = world(row.nodes);
    const std::string said =
        told(plan_failover(now.view, now.observations, row.facts, {row.max_lag, row.priorities}));
    EXPECT_TRUE(said.starts_with(row.told)) << row.what << ": " << said;
  }
  const World well = world("P1:500 S1:500", 0);
  EXPECT_EQ(told(plan_failover(well.view, well.observations, {}, {})), "nothing");
}

TEST(Successor, the_best_that_is_well) {
  const auto found = [](const std::string& nodes,
                        const std::vector<std::int64_t>& priorities = {}) {
    const World now = world(nodes, 0);
    return successor(now.view, now.observations, {0, priorities});
  };
  EXPECT_EQ(found("P1:9 S1:5 S1:7 S1:7"), 2);
  EXPECT_EQ(found("P1:9 S1:5 s1:7 S1:7d S1:7n"), 1);
  EXPECT_EQ(found("P1:9 s1:7"), -1);
  EXPECT_EQ(found("P1:9 S1:7 S1:7 S1:7", {1, 1, 2, 2}), 2);
  EXPECT_EQ(found("P1:9 S1:7 S1:7", {1, 0, 0}), -1);
}

TEST(FalsePrimaries, who_was_overtaken) {
  const auto found = [](const std::string& nodes, int primary) {
    const World now = world(nodes, primary);
    return false_primaries(now.view, now.observations);
  };
  EXPECT_EQ(found("P1:9 P2:5 S2:5", 1), std::vector<int>{0});
  EXPECT_EQ(found("P2:9 P2:5 S2:5", 1), std::vector<int>{})
      << "equal: it cannot be told who is right";
  EXPECT_EQ(found("P1:9d P2:5 S2:5", 1), std::vector<int>{}) << "detached already";
  EXPECT_EQ(found("p1:9 P2:5 S1:5", 1), std::vector<int>{}) << "not there, or a standby";
  EXPECT_EQ(found("P1:9 P2:5", -1), std::vector<int>{});
}

TEST(LeftBehind, who_follows_nobody_or_the_old_one) {
  const auto found = [](const std::string& nodes) {
    const World now = world(nodes, 0);
    return left_behind(now.view, now.observations);
  };
  EXPECT_EQ(found("P2:9 S2:5 S1:5 S1:5r s1:5 S1:5d S1:5f"), (std::vector<int>{2, 3, 6}));
  EXPECT_EQ(found("P1:9 S1:5"), std::vector<int>{});
}

TEST(MayRejoin, who_follows_again) {
  const auto may = [](const std::string& nodes) {
    const World now = world(nodes, 1);
    return may_rejoin(now.view, 0, now.observations);
  };
  EXPECT_TRUE(may("S2:5fr P2:5"));
  EXPECT_FALSE(may("S2:5dr P2:5")) << "an operator has detached it";
  EXPECT_FALSE(may("S1:5fr P2:5")) << "it follows somebody else";
  EXPECT_FALSE(may("S2:5f P2:5")) << "it receives nothing";
  EXPECT_FALSE(may("P2:5fr P2:5"));
  EXPECT_FALSE(may("s2:5fr P2:5"));
}

} // namespace
} // namespace weir::cluster

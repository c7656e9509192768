#include "watchdog/agreement/agreement.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "test/unit/watchdog/cluster.h"

namespace weir::watchdog {
namespace {

const AgreementRules kRules;
const AgreementRules kAlone{true, false, false};
const AgreementRules kNoQuorum{false, true, false};
const AgreementRules kRepeated{true, true, true};

struct Row {
  const char* name;
  std::initializer_list<std::string> sees; // of node 0, by pgweir
  bool is_down;
  AgreementRules rules;
  std::optional<What> verdict;
};

TEST(agreement, table) {
  const Row rows[] = {
      {"all see it up", {"u", "u", "u"}, false, kRules, {}},
      {"one of three sees a failure", {"d", "u", "u"}, false, kRules, {}},
      {"two of three", {"d", "d", "u"}, false, kRules, What::Down},
      {"two of three, the other has no verdict", {"d", "d", "?"}, false, kRules, What::Down},
      {"one of two is no majority", {"d", "u"}, false, kRules, {}},
      {"one of two, the other has no verdict", {"d", "?"}, false, kRules, {}},
      {"both", {"d", "d"}, false, kRules, What::Down},
      {"the only one that is left", {"d", "", ""}, false, kRules, What::Down},
      {"two of four are no majority", {"d", "d", "u", "u"}, false, kRules, {}},
      {"no consensus is asked for", {"d", "u", "u"}, false, kAlone, What::Down},
      {"no quorum is asked for", {"d", "u", "u"}, false, kNoQuorum, What::Down},
      {"back, says one", {"u", "d", "d"}, true, kRules, {}},
      {"back, say two", {"u", "u", "d"}, true, kRules, What::Up},
      {"one of two says it is back", {"u", "d"}, true, kRules, {}},
      {"back, and one still sees a failure, which is enough", {"u", "u", "d"}, true, kAlone, {}},
      {"nobody has a verdict", {"?", "?", "?"}, true, kRules, {}},
      {"nobody is there", {}, true, kRules, {}},
  };
  for (const Row& row : rows) {
    const ClusterState state = cluster(row.sees);
    EXPECT_EQ(judge_node(count_votes(state, 0, row.rules), row.is_down, row.rules), row.verdict)
        << row.name;
  }
}

// allow_multiple_failover_requests_from_node
TEST(agreement, a_pgweir_may_have_the_votes_of_its_reports) {
  ClusterState state = cluster({"d", "u", "u"});
  state.members.at(0).record.nodes[0].reports = 2;
  EXPECT_EQ(count_votes(state, 0, kRules), (Votes{3, 1, 2}));
  EXPECT_EQ(count_votes(state, 0, kRepeated), (Votes{3, 2, 2}));
  EXPECT_EQ(judge_node(count_votes(state, 0, kRepeated), false, kRepeated), What::Down);
  EXPECT_EQ(judge_node(count_votes(state, 0, kRepeated), true, kRepeated), std::nullopt);
}

TEST(agreement, nothing_turns_to_and_fro) {
  for (const AgreementRules& rules : {kRules, kAlone, kNoQuorum, kRepeated}) {
    for (int voters = 0; voters < 7; ++voters) {
      for (int down = 0; down <= voters; ++down) {
        for (int up = 0; up + down <= voters; ++up) {
          const Votes votes{voters, down, up};
          EXPECT_FALSE(judge_node(votes, false, rules) == What::Down &&
                       judge_node(votes, true, rules) == What::Up);
        }
      }
    }
  }
}

struct WishRow {
  const char* name;
  int by;
  Wish wish;
  What answer;
};

TEST(agreement, wishes) {
  ClusterState state = cluster({"duu", "duu", "duu"});
  state.agreed.nodes = {{true, false, false}, {}, {false, true, false}};
  const WishRow rows[] = {
      {"an operator detaches", 2, {"t", What::Detach, 1, -1, "admin"}, What::Detach},
      {"and attaches", 2, {"t", What::Attach, 2, -1, "admin"}, What::Attach},
      {"the leader promotes", 0, {"t", What::Promote, 1, 0, ""}, What::Promote},
      {"another does", 2, {"t", What::Promote, 1, 0, ""}, What::Refuse},
      {"in place of one that is well", 0, {"t", What::Promote, 0, 1, ""}, What::Refuse},
      {"who is detached", 0, {"t", What::Promote, 2, 0, ""}, What::Refuse},
      {"who is down", 0, {"t", What::Promote, 0, 0, ""}, What::Refuse},
      {"as planned, in place of one that is well", 0, {"t", What::Switch, 1, 2, ""}, What::Switch},
      {"a failure is seen and not wished for", 0, {"t", What::Down, 1, -1, ""}, What::Refuse},
      {"no node", 0, {"t", What::Detach, -1, -1, ""}, What::Refuse},
  };
  for (const WishRow& row : rows) {
    ClusterState asked = state;
    asked.members.at(row.by).record.wish = row.wish;
    const auto decision = next_decision(asked, 0, kRules);
    ASSERT_TRUE(decision) << row.name;
    EXPECT_EQ(decision->what, row.answer) << row.name << ": " << decision->why;
    EXPECT_EQ(decision->by, row.by);
    EXPECT_EQ(decision->token, "t");
    // Once it is decided it is not decided again.
    asked.agreed = after(asked.agreed, *decision);
    EXPECT_TRUE(!next_decision(asked, 0, kRules) || next_decision(asked, 0, kRules)->token.empty())
        << row.name;
  }
}

TEST(agreement, nobody_decides_over_what_cannot_be_read) {
  ClusterState state = cluster({"d", "d", "d"});
  EXPECT_TRUE(next_decision(state, 0, kRules));
  state.agreed_is_damaged = true;
  EXPECT_FALSE(next_decision(state, 0, kRules));
}

TEST(agreement, a_promotion_fences_who_was_to_be_it_before) {
  Agreed agreed = after({}, {0, What::Down, 0, -1, -1, "", "", 1});
  agreed = after(agreed, {0, What::Promote, 1, 0, 0, "a", "", 1});
  EXPECT_TRUE(agreed.node(0).fenced);
  EXPECT_EQ(agreed.candidate, 1);
  const Agreed second = after(agreed, {0, What::Promote, 2, 0, 0, "b", "", 1});
  EXPECT_TRUE(second.node(1).fenced);
  EXPECT_FALSE(second.node(2).fenced);
  const Agreed settled = after(second, {0, What::Settle, 2, -1, 0, "c", "", 1});
  EXPECT_EQ(settled.candidate, -1);
  EXPECT_TRUE(settled.node(0).fenced);
  // the old one came back, and nobody else did
  const Agreed back = after(second, {0, What::Settle, 0, -1, 0, "c", "", 1});
  EXPECT_FALSE(back.node(0).fenced);
  EXPECT_TRUE(back.node(1).fenced);
  EXPECT_TRUE(back.node(2).fenced);
  EXPECT_EQ(settled.serial, 4);
  EXPECT_EQ(settled.served.at(0), "c");
}

TEST(agreement, the_log_is_as_long_as_it_may_be) {
  Agreed agreed;
  for (int i = 0; i < 200; ++i) agreed = after(agreed, {0, What::Detach, 1, -1, 0, "a", "", 1});
  EXPECT_EQ(agreed.log.size(), kLogLength);
  EXPECT_EQ(agreed.log.back().serial, 200);
  EXPECT_EQ(agreed_in(to_text(agreed)), agreed);
}

// A vote that changes meanwhile, a member that comes, another leader, another decision: each undoes
// it.
TEST(agreement, a_decision_demands_that_nothing_has_changed) {
  const Keys keys{"/w/", 3};
  ClusterState state = cluster({"d", "", "d"});
  state.agreed_modified = 44;
  const Transaction transaction = decide(keys, state, 33, after({}, {}));
  const auto demands = [&](const std::string& key, Compare::What what, Revision is) {
    return std::count_if(transaction.compares.begin(), transaction.compares.end(),
                         [&](const Compare& one) {
                           return one.key == key && one.what == what && one.is == is;
                         }) == 1;
  };
  EXPECT_TRUE(demands("/w/leader", Compare::What::Created, 33));
  EXPECT_TRUE(demands("/w/agreed", Compare::What::Modified, 44));
  EXPECT_TRUE(demands("/w/members/0", Compare::What::Modified, 50));
  EXPECT_TRUE(demands("/w/members/1", Compare::What::Modified, 0));
  EXPECT_TRUE(demands("/w/members/2", Compare::What::Modified, 52));
  EXPECT_EQ(transaction.compares.size(), 5U);
  ASSERT_EQ(transaction.puts.size(), 1U);
  EXPECT_EQ(transaction.puts[0].lease, 0);
}

TEST(agreement, who_alone_does_not_see_the_primary_is_blind) {
  EXPECT_TRUE(is_blind(cluster({"du", "uu", "uu"}), 0));
  EXPECT_FALSE(is_blind(cluster({"ud", "uu", "uu"}), 0)); // a standby
  EXPECT_FALSE(is_blind(cluster({"du", "du", "uu"}), 0)); // half of the others
  EXPECT_TRUE(is_blind(cluster({"du", "uu"}), 0));
  EXPECT_FALSE(is_blind(cluster({"uu", "du", "uu"}), 0));
  EXPECT_FALSE(is_blind(cluster({"du"}), 0));
  EXPECT_FALSE(is_blind(cluster({"", "uu"}), 0));
}

TEST(agreement, so_is_who_came_after_the_loss_of_the_primary) {
  ClusterState state = cluster({"du", "du"});
  state.members.at(0).record.primary = -1;
  EXPECT_FALSE(is_blind(state, 0));
  state.agreed.nodes.push_back({.down = true});
  EXPECT_TRUE(is_blind(state, 0));
  EXPECT_FALSE(is_blind(state, 1));
  state.members.at(1).record.primary = -1;
  EXPECT_FALSE(is_blind(state, 0)) << "nobody knows better";
}

TEST(agreement, disputed_nodes_are_looked_at) {
  EXPECT_EQ(disputed(cluster({"uuu", "udu", "u?u"}), 0), (std::vector<int>{1}));
  EXPECT_EQ(disputed(cluster({"uuu", "udu", "u?u"}), 2), (std::vector<int>{1}));
  EXPECT_EQ(disputed(cluster({"uuu", "uuu"}), 0), (std::vector<int>{}));
}

TEST(agreement, who_is_there_must_know_before_anybody_is_promoted) {
  ClusterState state = cluster({"u", "u", ""});
  state.agreed.serial = 7;
  state.members.at(0).record.knows = 7;
  state.members.at(1).record.knows = 6;
  AgreementRules pair;
  pair.pair = true;
  EXPECT_EQ(known_by_all(state, {}), 6);
  EXPECT_EQ(known_by_all(state, pair), 6);
  state.members.erase(1);
  EXPECT_EQ(known_by_all(state, {}), 7);
  EXPECT_EQ(known_by_all(state, pair), 0) << "the absent member of a pair still writes";
}

} // namespace
} // namespace weir::watchdog

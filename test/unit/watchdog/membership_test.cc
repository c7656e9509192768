#include "watchdog/agreement/membership.h"

#include <gtest/gtest.h>

#include "test/unit/watchdog/cluster.h"
#include "watchdog/agreement/agreement.h"

namespace weir::watchdog {
namespace {

constexpr Monotonic kNow{std::chrono::seconds(1000)};
const MembershipRules kRules{true, Milliseconds(60000), Milliseconds(90000)};

TEST(membership, table) {
  struct Row {
    Absence absence;
    MembershipRules rules;
    Membership is;
  };
  const Row rows[] = {
      {{Milliseconds(1000000000), true, false}, {}, Membership::Member},
      {{Milliseconds(1000000000), false, false}, {}, Membership::Member},
      {{Milliseconds(0), true, true}, {}, Membership::Member},
      {{Milliseconds(0), true, true}, kRules, Membership::RevokedShutdown},
      {{Milliseconds(59999), true, false}, kRules, Membership::Member},
      {{Milliseconds(60000), true, false}, kRules, Membership::RevokedLost},
      {{Milliseconds(89999), false, false}, kRules, Membership::Member},
      {{Milliseconds(90000), false, false}, kRules, Membership::RevokedNoShow},
  };
  for (const Row& row : rows)
    EXPECT_EQ(enum_name(membership_of(row.absence, row.rules)), enum_name(row.is))
        << row.absence.length.count();
}

TEST(membership, who_is_lost_goes_and_comes_back) {
  Roster roster;
  ClusterState state = cluster({"u", "u", "u"});
  EXPECT_FALSE(roster.look(state, 3, kRules, kNow));
  const Member lost = state.members.at(1);
  state.members.erase(1);
  EXPECT_FALSE(roster.look(state, 3, kRules, kNow));
  EXPECT_FALSE(roster.look(state, 3, kRules, kNow + Milliseconds(59000)));
  const auto revoked = roster.look(state, 3, kRules, kNow + Milliseconds(60000));
  ASSERT_TRUE(revoked);
  EXPECT_EQ(revoked->what, What::Revoke);
  state.agreed = after(state.agreed, *revoked);
  EXPECT_EQ(state.agreed.revoked, (std::map<int, Membership>{{1, Membership::RevokedLost}}));
  EXPECT_FALSE(roster.look(state, 3, kRules, kNow + Milliseconds(61000)));
  state.members.emplace(1, lost);
  const auto back = roster.look(state, 3, kRules, kNow + Milliseconds(62000));
  ASSERT_TRUE(back);
  EXPECT_EQ(back->what, What::Readmit);
  EXPECT_TRUE(after(state.agreed, *back).revoked.empty());
}

} // namespace
} // namespace weir::watchdog

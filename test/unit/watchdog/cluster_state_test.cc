#include "watchdog/agreement/cluster_state.h"

#include <gtest/gtest.h>

namespace weir::watchdog {
namespace {

const Keys kKeys{"/weir/", 3};

RangeAnswer answer(std::vector<KeyValue> found) {
  RangeAnswer made;
  made.status = KvStatus::Ok;
  made.revision = 40;
  made.found = std::move(found);
  return made;
}

TEST(cluster_state, keys_are_told_apart) {
  Agreed agreed;
  agreed.serial = 4;
  const ClusterState state =
      read_cluster(kKeys,
                   answer({{"/weir/agreed", to_text(agreed), 3, 30, 0},
                           {"/weir/leader", to_text(LeaderRecord{1, true}), 20, 20, 71},
                           {"/weir/left/2", "", 9, 9, 0},
                           {"/weir/members/1", to_text(MemberRecord{}), 19, 33, 71},
                           {"/weir/released", "0", 18, 18, 0},
                           {"/weir/something", "new", 1, 1, 0}}),
                   {});
  EXPECT_EQ(state.revision, 40);
  EXPECT_EQ(state.leader, (Leader{1, 20, 71, true}));
  EXPECT_EQ(state.released, 18);
  EXPECT_EQ(state.agreed.serial, 4);
  EXPECT_EQ(state.agreed_modified, 30);
  ASSERT_NE(state.member(1), nullptr);
  EXPECT_EQ(state.member(1)->lease, 71);
  EXPECT_EQ(state.member(0), nullptr);
  EXPECT_EQ(state.left, (std::set<int>{2}));
  EXPECT_TRUE(state.damaged.empty());
}

// A pgweir that is not configured has no vote, and no key has two names.
TEST(cluster_state, strange_members_do_not_count) {
  const ClusterState state =
      read_cluster(kKeys,
                   answer({{"/weir/members/", "{}", 1, 1, 1},
                           {"/weir/members/01", "{}", 1, 1, 1},
                           {"/weir/members/1x", "{}", 1, 1, 1},
                           {"/weir/members/3", "{}", 1, 1, 1},
                           {"/weir/members/-1", "{}", 1, 1, 1},
                           {"/weir/members/99999999999999999999", "{}", 1, 1, 1}}),
                   {});
  EXPECT_TRUE(state.members.empty());
}

TEST(cluster_state, damaged_values_are_told_and_kept_in_place) {
  const ClusterState state = read_cluster(kKeys,
                                          answer({{"/weir/agreed", "x", 3, 30, 0},
                                                  {"/weir/leader", "x", 20, 20, 71},
                                                  {"/weir/members/1", "x", 19, 33, 71}}),
                                          {});
  EXPECT_TRUE(state.agreed_is_damaged);
  EXPECT_EQ(state.leader, (Leader{-1, 20, 71, false})); // nobody may take the key
  ASSERT_NE(state.member(1), nullptr);                  // and it has a vote that it does not use
  EXPECT_EQ(state.member(1)->record.sees(0), Seen::Unknown);
  EXPECT_EQ(state.damaged.size(), 3U);
}

Agreed history(std::int64_t first, std::int64_t last, const char* why = "") {
  Agreed agreed;
  agreed.serial = last;
  for (std::int64_t serial = first; serial <= last; ++serial)
    agreed.log.push_back({serial, What::Down, 0, -1, -1, "", why, 1});
  return agreed;
}

TEST(decisions_after, all_that_were_missed_or_nothing) {
  const Agreed now = history(5, 9);
  EXPECT_EQ(decisions_after(now, history(5, 9))->size(), 0U);
  EXPECT_EQ(decisions_after(now, history(5, 7))->front().serial, 8);
  EXPECT_EQ(decisions_after(now, history(1, 4))->size(), 5U);
  EXPECT_FALSE(decisions_after(now, history(1, 3)));          // 4 is not told any more
  EXPECT_FALSE(decisions_after(now, history(5, 12)));         // the store went back
  EXPECT_FALSE(decisions_after(now, history(5, 7, "other"))); // and forth again
  EXPECT_FALSE(decisions_after(now, Agreed{}));
  EXPECT_EQ(decisions_after(history(1, 2), Agreed{})->size(), 2U);
}

} // namespace
} // namespace weir::watchdog

#include <gtest/gtest.h>

#include <vector>

#include "child/pool/share_rules.h"
#include "child/runtime/usage_counts.h"

namespace weir::child {
namespace {

using namespace std::chrono_literals;

// What each of that many slow statements holds after they have taken turns.
std::vector<std::int64_t> fill(std::int64_t capacity, std::size_t statements, std::int64_t quick) {
  std::vector<std::int64_t> held(statements);
  std::int64_t slow = 0;
  for (std::int64_t round = 0; round < capacity; ++round) {
    for (std::int64_t& own : held) {
      if (!is_within_share({capacity, quick + slow + 1, slow + 1, own + 1})) continue;
      ++own;
      ++slow;
    }
  }
  return held;
}

TEST(ShareRules, slow_statements_leave_a_reserve) {
  struct Case {
    std::int64_t capacity;
    std::int64_t quick; // connections that quick statements hold
    std::vector<std::int64_t> expected;
  };
  for (const Case& one : std::vector<Case>{{1, 0, {1}},
                                           {2, 0, {1}},
                                           {4, 0, {2}},
                                           {20, 0, {10}},
                                           {20, 5, {7}},
                                           {20, 20, {5}},
                                           {20, 0, {7, 6}},
                                           {100, 0, {25, 25, 25}}})
    EXPECT_EQ(fill(one.capacity, one.expected.size(), one.quick), one.expected) << one.capacity;
}

TEST(ShareRules, a_statement_that_keeps_finishing_calls_leaves_a_fifth) {
  EXPECT_TRUE(is_within_share({20, 16, 16, 16, 0, true}));
  EXPECT_FALSE(is_within_share({20, 17, 17, 17, 0, true}));
}

TEST(ShareRules, a_statement_without_connections_is_never_deferred) {
  for (const std::int64_t capacity : {0, 1, 20})
    EXPECT_TRUE(is_within_share({capacity, capacity + 1, capacity + 1, 1}));
}

TEST(ShareRules, a_child_gets_connections_although_the_statement_is_quick_in_another) {
  EXPECT_FALSE(is_within_share({20, 21, 3, 21, 0}));
  EXPECT_TRUE(is_within_share({20, 21, 3, 21, 18}));
}

TEST(HoldAges, a_hold_is_old_after_two_periods) {
  HoldAges ages;
  EXPECT_EQ(ages.count_old(100, 10), 0);
  ages.add(100);
  ages.add(105);
  EXPECT_EQ(ages.count_old(112, 10), 0);
  ages.add(112);
  ages.remove(105);
  EXPECT_EQ(ages.count_old(123, 10), 1);
  EXPECT_EQ(ages.mean_start(), 106);
  ages.remove(100);
  EXPECT_EQ(ages.count_old(124, 10), 0);
  EXPECT_EQ(ages.count_old(500, 10), 1);
}

TEST(ShareRules, only_a_large_holder_dominates) {
  EXPECT_TRUE(dominates({20, 20, 20, 10}, WaitsFor::Connection));
  EXPECT_FALSE(dominates({20, 20, 20, 9}, WaitsFor::Connection));
  EXPECT_TRUE(dominates({20, 20, 20, 4}, WaitsFor::Share));
  EXPECT_FALSE(dominates({20, 20, 20, 3}, WaitsFor::Share));
  EXPECT_FALSE(dominates({0, 0, 0, 0}, WaitsFor::Connection)) << "a blocked pool";
}

TEST(ShareRules, a_burst_of_a_fast_statement_is_no_overload) {
  EXPECT_TRUE(is_overload(500ms, 250ms, 0s));
  EXPECT_FALSE(is_overload(500ms, 100ms, 2s));
  EXPECT_TRUE(is_overload(500ms, 1ms, 5s));
}

struct UsageCountsTest : testing::Test {
  UsageCountsTest() { mapping->child_row(0).pid = mapping->child_row(1).pid = 1; }

  std::unique_ptr<shmem::Mapping> mapping = shmem::Mapping::create({2, 4, 4, 1U << 20U}).value();
  EventLoop loop;
  UsageCounts first{*mapping, 0, loop};
  UsageCounts second{*mapping, 1, loop};
  std::uint64_t pool = first.key_of(0, 1);
  std::uint64_t statement = first.key_of(pool, 2);
};

TEST_F(UsageCountsTest, holds_add_up_over_the_children_until_one_dies) {
  UsageCounts::Hold one = first.hold(statement, pool);
  const UsageCounts::Hold two = second.hold(statement, pool);
  EXPECT_EQ(first.sum(statement).count, 2);
  EXPECT_EQ(first.sum(statement, UsageCounts::Among::ThisChild).count, 1);
  one.finish();
  EXPECT_EQ(second.sum(statement).count, 1);
  EXPECT_EQ(second.sum(pool).count, 2) << "a pinned connection stays in use";
  EXPECT_EQ(second.sum(pool).slow_count, 1);
  mapping->reset_child(1);
  mapping->child_row(1).pid = 2;
  one.reset();
  EXPECT_EQ(first.sum(pool).count, 0);
}

TEST_F(UsageCountsTest, a_full_set_keeps_its_counts_and_counts_no_other_key) {
  constexpr std::uint64_t kSameSet = 2 * shmem::UsageTable::kRows;
  std::vector<UsageCounts::Hold> holds;
  for (std::uint64_t i = 1; i <= shmem::UsageTable::kWays; ++i)
    holds.push_back(first.hold(i * kSameSet + 1));
  EXPECT_FALSE(first.hold(1));
  EXPECT_EQ(first.sum(1).count, 0);
  holds.pop_back();
  EXPECT_TRUE(first.hold(1));
  EXPECT_EQ(first.sum(kSameSet + 1).count, 1);
}

TEST_F(UsageCountsTest, a_statement_sees_the_users_and_the_older_calls_of_other_children) {
  first.note_user(pool, 7, 1h, 1h);
  EXPECT_FALSE(second.has_other_users(pool, 7));
  EXPECT_TRUE(second.has_other_users(pool, 8));
  const Monotonic since = loop.now();
  first.set_deferred(statement, since);
  EXPECT_TRUE(second.is_deferred_elsewhere(statement, since + 1s));
  EXPECT_FALSE(second.is_deferred_elsewhere(statement, since));
  EXPECT_FALSE(first.is_deferred_elsewhere(statement, since + 1s));
  mapping->usage(0).rows[mapping->usage(0).find(statement)].polled_at_us -= 1'000'000;
  EXPECT_FALSE(second.is_deferred_elsewhere(statement, since + 1s)) << "that child is stopped";
}

} // namespace
} // namespace weir::child

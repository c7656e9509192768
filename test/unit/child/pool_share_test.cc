#include <gtest/gtest.h>

#include <vector>

#include "child/pool/share_rules.h"
#include "child/runtime/usage_counts.h"

namespace weir::child {
namespace {

using namespace std::chrono_literals;

TEST(ShareRules, the_reserve_is_a_tenth) {
  for (const auto& [capacity, maximum] :
       {std::pair(0, 0), {1, 1}, {4, 4}, {5, 4}, {19, 18}, {20, 18}, {100, 90}})
    EXPECT_EQ(maximum_share({capacity}), maximum) << capacity;
}

TEST(ShareRules, a_lock_queue_leaves_a_quarter_and_doubles_the_pool_at_most) {
  struct Case {
    std::int64_t size, waiters, extra;
  };
  for (const Case& one : std::vector<Case>{
           {20, 0, 0}, {20, 15, 0}, {20, 16, 1}, {20, 20, 5}, {20, 40, 20}, {1, 0, 0}, {1, 1, 1}})
    EXPECT_EQ(extra_for_waiters(one.size, one.waiters), one.extra)
        << one.waiters << " of " << one.size;
  EXPECT_EQ(extra_for_openers(20, 0), 0);
  EXPECT_EQ(extra_for_openers(20, 5), 2);
  EXPECT_EQ(extra_for_openers(20, 20), 17);
  EXPECT_EQ(extra_for_openers(1, 1), 0);
}

TEST(ShareRules, room_for_a_statement) {
  struct Case {
    const char* name;
    PoolUsage usage;
    Milliseconds waited;
    std::int64_t room;
  };
  for (const Case& one : std::vector<Case>{
           {"up to the reserve", {20, 10, 10}, 0ms, 8},
           {"the others use the reserve", {20, 12, 10}, 0ms, 8},
           {"only unused connections", {20, 17, 10}, 0ms, 3},
           {"others wait", {20, 22, 10}, 1s, -2},
           {"a pin may give way", {20, 20, 8, 0, 12}, 0ms, 10},
           {"a quarter, whoever waits", {20, 50, 2}, 0ms, 3},
           {"one of a small pool", {2, 9, 0}, 0ms, 1},
           {"at the maximum", {20, 18, 18}, 199ms, 0},
           {"the reserve after a wait", {20, 18, 18}, 200ms, 1},
           {"not the last connection", {20, 19, 19}, 1h, 0},
           {"unless a transaction is idle", {20, 19, 19, 1}, 200ms, 1},
           {"fair_pool_reserve", {20, 8, 8, 0, 0, 10}, 0ms, 2},
           {"which lasts", {20, 10, 10, 0, 0, 10}, 1h, 0},
           {"except one for each idle transaction", {20, 12, 10, 2, 0, 10}, 200ms, 2},
           {"and is at most half", {20, 5, 5, 0, 0, 99}, 1h, 5},
       })
    EXPECT_EQ(room_for(one.usage, one.waited), one.room) << one.name;
}

TEST(ShareRules, a_load_that_fits_into_nine_tenths_always_has_room) {
  for (std::int64_t capacity = 1; capacity <= 120; ++capacity) {
    for (std::int64_t demand = 1; demand * 10 <= capacity * 9; ++demand) {
      for (std::int64_t own = 1; own <= demand; ++own)
        ASSERT_GE(room_for({capacity, demand, own}, 0ms), 0) << capacity << ' ' << own;
    }
  }
}

TEST(ShareRules, only_a_statement_at_its_maximum_is_an_overload) {
  EXPECT_TRUE(is_overload({20, 20, 18}, 0));
  EXPECT_FALSE(is_overload({20, 20, 17}, 0));
  EXPECT_FALSE(is_overload({20, 20, 18}, 36)) << "a burst of a quick statement";
  EXPECT_FALSE(is_overload({0, 0, 0}, 0)) << "a blocked pool";
}

UsageCounts::Hold hold_of(UsageCounts& counts, std::uint64_t statement, std::uint64_t pool = 0) {
  UsageCounts::Hold hold;
  if (pool != 0) counts.add_pool(hold, pool);
  counts.add_statement(hold, statement);
  return hold;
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
  UsageCounts::Hold one = hold_of(first, statement, pool);
  const UsageCounts::Hold two = hold_of(second, statement, pool);
  EXPECT_EQ(first.sum(statement).count, 2);
  EXPECT_EQ(first.sum(statement, UsageCounts::Among::ThisChild).count, 1);
  one.finish();
  EXPECT_EQ(second.sum(statement).count, 1);
  EXPECT_EQ(second.sum(pool).count, 2) << "a pinned connection stays in use";
  EXPECT_EQ(second.sum(statement).finished, 1U);
  one.set_holder(admin::Pin::Listen);
  EXPECT_EQ(second.holders(pool)[static_cast<std::size_t>(admin::Pin::Listen)], 1);
  mapping->reset_child(1);
  mapping->child_row(1).pid = 2;
  one.reset();
  EXPECT_EQ(first.sum(pool).count, 0);
  EXPECT_EQ(first.holders(pool), Holders{});
}

TEST_F(UsageCountsTest, a_full_set_keeps_its_counts_and_counts_no_other_key) {
  constexpr std::uint64_t kSameSet = 2 * shmem::UsageTable::kRows;
  std::vector<UsageCounts::Hold> holds;
  for (std::uint64_t i = 1; i <= shmem::UsageTable::kWays; ++i)
    holds.push_back(hold_of(first, i * kSameSet + 1));
  EXPECT_FALSE(hold_of(first, 1));
  EXPECT_EQ(first.sum(1).count, 0);
  holds.pop_back();
  EXPECT_TRUE(hold_of(first, 1));
  EXPECT_EQ(first.sum(kSameSet + 1).count, 1);
}

TEST_F(UsageCountsTest, a_statement_sees_the_users_and_the_older_calls_of_other_children) {
  first.note_user(pool, 7);
  EXPECT_EQ(second.last_other_use(pool, 7), Monotonic{});
  EXPECT_LT(loop.now() - second.last_other_use(pool, 8), 1ms);
  const Monotonic since = loop.now();
  first.set_deferred(statement, since);
  EXPECT_EQ(second.deferred_before(statement, since + 1s).oldest, 0);
  EXPECT_EQ(second.deferred_before(statement, since).children, 0);
  EXPECT_EQ(first.deferred_before(statement, since + 1s).children, 0);
  mapping->usage(0).rows[mapping->usage(0).find(statement)].polled_at_us -= 1'000'000;
  EXPECT_EQ(second.deferred_before(statement, since + 1s).children, 0) << "that child is stopped";
}

} // namespace
} // namespace weir::child

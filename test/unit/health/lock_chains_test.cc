#include "health/lock_chains.h"

#include <gtest/gtest.h>

#include <utility>

namespace weir::health {
namespace {

using enum LockSession::Wait;

TEST(LockChains, each_waiter_gets_the_holder_at_the_end_of_its_chain) {
  const shmem::LockWaits waits = follow_lock_chains({{1, None, 0, 9000, "one", "active", "LOCK t"},
                                                     {2, Table, 1, 700},
                                                     {3, Other, 2, 300},
                                                     {4, None},
                                                     {5, Other, 4, 800},
                                                     {6, Other, 4},
                                                     {7, Other, 4}});
  EXPECT_EQ(waits.find(1), nullptr);
  EXPECT_EQ(waits.find(3)->holder, 1);
  EXPECT_EQ(waits.find(5)->holder, 4);
  EXPECT_EQ(waits.longest.holder, 1) << "a table's queue comes first";
  EXPECT_EQ(waits.longest.waiters, 2);
  EXPECT_EQ(waits.longest.waited_ms, 700);
  EXPECT_EQ(waits.longest.holder_age_ms, 9000);
  EXPECT_EQ(waits.longest.statement.view(), "LOCK t");
}

TEST(LockChains, a_deadlock_and_a_prepared_transaction_end_the_chain) {
  EXPECT_EQ(follow_lock_chains({{1, Other, 2}, {2, Other, 1}}).count, 2U);
  EXPECT_EQ(follow_lock_chains({{1, Table, 0}, {2, Table, 1}}).find(2)->holder, 0);
}

TEST(LockChains, a_statement_is_shown_without_values) {
  for (const auto& [sql, shown] :
       {std::pair{"UPDATE t1\n  SET a = $1 WHERE b = $2", "UPDATE t1 SET a = $1 WHERE b = $2"},
        {"ALTER ROLE a PASSWORD 'secret'", "ALTER ROLE a PASSWORD ..."},
        {"UPDATE t SET pin=1234", "UPDATE t SET pin=..."},
        {"DO $x$ secret $x$", "DO ..."},
        {"/* secret */ -- secret\n LOCK t /* secret */", "LOCK t ..."},
        {"/* /* nested */ secret */ LOCK t", ""}})
    EXPECT_EQ(statement_without_values(sql), shown);
}

} // namespace
} // namespace weir::health

#include <gtest/gtest.h>

#include "common/base/clock.h"
#include "common/ledger/other_clients.h"
#include "test/unit/ledger/support.h"

namespace weir::ledger {
namespace {

TEST(OtherClients, OnlyALastingCountBecomesThePeakAndItFades) {
  OtherClients others;
  std::int64_t now = 0;
  for (const int count : {5, 5, 5, 40, 5, 5}) others.saw(count, now += 500);
  EXPECT_EQ(others.peak(), 5);
  for (const int count : {20, 20, 20, 1, 1, 1}) others.saw(count, now += 500);
  EXPECT_EQ(others.peak(), 20);
  others.saw(1, now + OtherClients::kPeakMs);
  EXPECT_EQ(others.peak(), 1);
}

TEST(LedgerPlan, APlannedPoolStaysWithinItsCapAndAValidGrant) {
  SharedLedger ledger({1, 16});
  AcquireRequest request;
  request.pool = {"d", "u", 0};
  request.limits.planned = true;
  request.may_wait = false;
  const auto ask = [&] { return ledger->acquire(0, request, 1); };
  EXPECT_TRUE(ask().needs_plan);
  const PoolUse pool = ledger->usage(1)->at(0);
  const auto plan = [&](std::int32_t cap, NodeGrant grant, std::int32_t recall = 0) {
    ledger->plan(std::vector<PoolPlan>{{pool.index, pool.key, 0, cap, recall}}, std::vector{grant});
  };
  plan(1, {2, INT64_MAX});
  const LeaseId lease = ask().lease;
  EXPECT_EQ(ask().refused_by, Limit::Tenant);
  plan(5, {2, monotonic_milliseconds(monotonic_now())});
  EXPECT_EQ(ask().refused_by, Limit::Node);
  plan(5, {2, INT64_MAX}, 1);
  EXPECT_EQ(ask().outcome, Outcome::Done);
  EXPECT_EQ(ask().refused_by, Limit::Node);
  EXPECT_TRUE(ledger->take_recall(0, lease));
  EXPECT_FALSE(ledger->take_recall(0, lease));
}

TEST(LedgerPlan, APoolWithinItsShareGivesNothingUp) {
  const std::vector<Held> held(5, Held{0, {1, 1, 0}, false, false, 1, 1, 1, 5});
  Waiter small{0, {2, 2, 0}, 1, 0, {}, {1, 1, 1, 6, 1}};
  EXPECT_FALSE(choose_victim(small, Limit::Node, held, {}, 5000).lease);
  small.counts.share = 3;
  EXPECT_TRUE(choose_victim(small, Limit::Node, held, {}, 5000).lease);
}

} // namespace
} // namespace weir::ledger

#include "lb/early_odds.h"

#include <gtest/gtest.h>

#include <random>

namespace weir::lb {
namespace {

constexpr int kReads = 20'000;

double early_part(double failing, double slowdown) {
  std::seed_seq seed{1};
  std::mt19937 random(seed);
  std::bernoulli_distribution fails(failing);
  EarlyOdds odds;
  int early = 0;
  for (int read = 0; read < kReads; ++read) {
    if (!odds.allows_try()) continue;
    ++early;
    fails(random) ? odds.on_failed(slowdown) : odds.on_passed();
  }
  return static_cast<double>(early) / kReads;
}

TEST(EarlyOdds, ThePositionIsQueriedOnlyWhereThatHelps) {
  EarlyOdds odds;
  const auto queries = [&](std::int64_t round_trip) {
    int count = 0;
    for (int read = 0; read < kReads; ++read) count += odds.wants_position(round_trip) ? 1 : 0;
    return count;
  };
  EXPECT_EQ(queries(10'000), 0);
  odds.on_position_outdated();
  EXPECT_EQ(queries(200), 0);
  EXPECT_EQ(queries(10'000), 256);
  odds.on_query_failed();
  odds.on_position_outdated();
  EXPECT_EQ(queries(10'000), 0);
}

TEST(EarlyOdds, ReadsGoEarlyWhileTheirFailuresCostLittle) {
  struct Case {
    double failing, slowdown, least, most;
  };
  for (const Case& one :
       {Case{0, 1, 1, 1}, Case{0.25, 1, 0.99, 1}, Case{0.8, 1, 0, 0.12}, Case{1, 1, 0.05, 0.06},
        Case{0.01, 20, 0.95, 1}, Case{0.25, 20, 0, 0.1}, Case{1, 20, 0.005, 0.01}}) {
    const double part = early_part(one.failing, one.slowdown);
    EXPECT_GE(part, one.least) << one.failing << " " << one.slowdown;
    EXPECT_LE(part, one.most) << one.failing << " " << one.slowdown;
  }
}

TEST(EarlyOdds, NoReadGoesEarlyWhileConnectionsAreScarce) {
  EarlyOdds odds;
  for (int read = 0; read < kReads; ++read) {
    if (read % 20 == 0) odds.on_crowded();
    ASSERT_FALSE(odds.allows_try());
  }
  int skipped = 0;
  while (!odds.allows_try()) ++skipped;
  EXPECT_LE(skipped, 32);
}

TEST(EarlyOdds, OnlyShortReadsGain) {
  EXPECT_FALSE(gains_from_early_read(0, 100));
  EXPECT_TRUE(gains_from_early_read(300, 50));
  EXPECT_FALSE(gains_from_early_read(5'000, 50));
  EXPECT_TRUE(gains_from_early_read(15'000, 10'000));
  EXPECT_FALSE(gains_from_early_read(100'000, 10'000));
}

} // namespace
} // namespace weir::lb

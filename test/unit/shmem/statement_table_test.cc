#include "common/shmem/counters/statement_table.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "common/shmem/mapping.h"

namespace weir::shmem {
namespace {

class StatementTableTest : public testing::Test {
protected:
  static constexpr std::size_t kCapacity = 200;

  StatementRow& row(std::uint64_t number) {
    const std::uint64_t key = (number + 2) * 0x9e3779b97f4a7c15ULL;
    StatementRow* found = table_.find(key);
    return found != nullptr ? *found : table_.insert(key, number, "db", "user", "text");
  }
  void call(std::uint64_t number, std::uint64_t time, std::uint8_t reason = 0) {
    row(number).add({.server = StatementCall::Server::Primary, .reason = reason, .time = time});
  }
  std::uint64_t calls_of(std::uint64_t number) const {
    for (const StatementRow& one : StatementTable::rows(region_, 0)) {
      if (one.key() > StatementTable::kOthersKey && one.name().fingerprint == number)
        return one.sum(StatementSum::Calls);
    }
    return 0;
  }

  std::unique_ptr<Mapping> mapping_ = *Mapping::create({.statements = kCapacity});
  std::span<std::byte> region_ = mapping_->statement_region(0);
  StatementTable table_{region_};
};

TEST_F(StatementTableTest, KeepsTheMostExpensiveAmongMany) {
  constexpr std::uint64_t kCheap = 40'000;
  std::mt19937_64 random(36); // NOLINT(cert-msc32-c,cert-msc51-cpp): repeatable
  std::uint64_t calls = 0;
  for (std::uint64_t i = 0; i < kCheap; ++i, ++calls) {
    call(1000 + i, 50 + (random() % 100));
    // Each of these runs once, and costs a tiny part of the total.
    if (i % 500 == 0) call(i / 500, 5000), ++calls;
    // This one is cheaper than any other per call, and appears when the table has long been full.
    if (i >= kCheap / 2 && i % 10 == 0) call(999, 40), ++calls;
  }
  for (std::uint64_t expensive = 0; expensive < 80; ++expensive) EXPECT_EQ(calls_of(expensive), 1U);
  EXPECT_GT(calls_of(999), 1900U);

  std::uint64_t counted = 0;
  for (const StatementRow& one : StatementTable::rows(region_, 0))
    counted += one.key() != 0 ? one.sum(StatementSum::Calls) : 0;
  EXPECT_EQ(counted, calls);
}

TEST_F(StatementTableTest, PercentileIsWithinAQuarter) {
  for (std::uint64_t time = 1; time <= 10'000; ++time) call(1, time * 100);
  const StatementTotals totals = row(1).totals();
  for (const double fraction : {0.01, 0.5, 0.99}) {
    EXPECT_GE(static_cast<double>(totals.percentile(fraction)), fraction * 1e6);
    EXPECT_LE(static_cast<double>(totals.percentile(fraction)), fraction * 1.25e6);
  }
  call(2, 100'000'000'000); // beyond the last bucket
  EXPECT_EQ(row(2).totals().percentile(0.99), 100'000'000'000U);
  EXPECT_EQ(StatementTotals{}.percentile(0.99), 0U);
}

TEST_F(StatementTableTest, MainReasonSurvivesManyRareOnes) {
  for (std::uint8_t rare = 1; rare < 50; ++rare) {
    call(1, 100, 77);
    call(1, 10, rare);
  }
  EXPECT_EQ(std::ranges::max(row(1).reasons(), {}, &ReasonTime::time).reason, 77);
  EXPECT_FALSE(row(1).needs_obstacle(49, 0));
  ASSERT_TRUE(row(1).needs_obstacle(77, 0));
  row(1).set_obstacle({.reason = 77, .object = {}, .via = {}});
  EXPECT_FALSE(row(1).needs_obstacle(77, 0));
  EXPECT_TRUE(row(1).needs_obstacle(77, 1));
}

TEST_F(StatementTableTest, ResetHidesTheRowsAtOnceAndTheyStartEmpty) {
  call(1, 100);
  row(1).add_pin(3, {});
  EXPECT_TRUE(StatementTable::rows(region_, 5).empty());
  table_.apply_reset(5);
  EXPECT_EQ(row(1).sum(StatementSum::Calls), 0U);
  EXPECT_EQ(row(1).pin_cause().reason, 0);
}

TEST_F(StatementTableTest, SuccessorFindsTheRowsAndLongNamesAreCut) {
  table_.insert(7, 1, std::string(100, 'd'), std::string(100, 'u'), std::string(5000, 't'));
  const StatementRow* found = StatementTable(region_).find(7);
  ASSERT_NE(found, nullptr);
  EXPECT_EQ(found->name().user, std::string(63, 'u'));
  EXPECT_EQ(found->name().text, std::string(1023, 't'));
}

} // namespace
} // namespace weir::shmem

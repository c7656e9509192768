// The shared cache of login facts.
#include <gtest/gtest.h>

#include <memory>
#include <thread>

#include "common/shmem/login_facts.h"

namespace weir::shmem {
namespace {

struct LoginFactsTest : testing::Test {
  using Record = LoginFacts::Record;
  static Monotonic at(std::uint64_t ms) { return Monotonic(Milliseconds(10000 + ms)); }
  std::unique_ptr<LoginFacts> table = std::make_unique<LoginFacts>();
};

TEST_F(LoginFactsTest, ReturnsTheLatestRecordOfTheExactKeyUntilItExpires) {
  EXPECT_FALSE(table->find({0, 0}, at(0)));
  table->store({7, 1}, {1, "a longer record"}, at(0));
  table->store({7, 1}, {2, "new"}, at(1));
  EXPECT_EQ(table->find({7, 1}, at(0) + LoginFacts::kLifetime), (Record{2, "new"}));
  EXPECT_FALSE(table->find({7, 1}, at(1) + LoginFacts::kLifetime));
  EXPECT_FALSE(table->find({7 + (1ULL << 40U), 1}, at(1))) << "same bucket and tag";
}

TEST_F(LoginFactsTest, AFullBucketEvictsItsOldestRecord) {
  for (std::uint64_t tag = 1; tag <= LoginFacts::kWays; ++tag) table->store({7, tag}, {}, at(tag));
  table->store({7, 1}, {}, at(20));
  table->store({7, LoginFacts::kWays + 1}, {}, at(21));
  for (std::uint64_t tag = 1; tag <= LoginFacts::kWays + 1; ++tag)
    EXPECT_EQ(table->find({7, tag}, at(22)).has_value(), tag != 2) << tag;
}

TEST_F(LoginFactsTest, IgnoresOversizeFacts) {
  table->store({7, 1}, {0, std::string(LoginFacts::kMaxFactBytes + 1, 'x')}, at(0));
  EXPECT_FALSE(table->find({7, 1}, at(0)));
}

TEST_F(LoginFactsTest, ConcurrentWritersNeverProduceAMixedRecord) {
  const Record first{1, std::string(LoginFacts::kMaxFactBytes, 'a')};
  const Record second{2, std::string(LoginFacts::kMaxFactBytes, 'b')};
  const auto write_and_read = [&](const Record& record) {
    for (int i = 0; i < 2000; ++i) {
      table->store({7, 1}, record, at(0));
      const auto found = table->find({7, 1}, at(0));
      ASSERT_TRUE(!found || found == first || found == second);
    }
  };
  std::thread other(write_and_read, first);
  write_and_read(second);
  other.join();
  table->store({7, 1}, first, at(0));
  EXPECT_EQ(table->find({7, 1}, at(0)), first);
}

} // namespace
} // namespace weir::shmem

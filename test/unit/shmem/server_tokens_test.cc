// The shared cache of server_password_command, under virtual time.
#include <gtest/gtest.h>

#include "common/shmem/server_tokens.h"

namespace weir::shmem {
namespace {

using State = ServerTokens::Lookup::State;
using Use = ServerTokens::Use;

struct ServerTokensTest : testing::Test {
  static Monotonic at(int second) { return Monotonic(std::chrono::seconds(100000 + second)); }
  ServerTokens::Lookup find(int second, std::uint64_t refused = 0) const {
    return table->find(key, Use::Client, refused, at(second));
  }
  bool is_due(int second) const { return table->take_job(at(second)).job.has_value(); }
  // Runs the job that is due, with a lifetime of 100 s. An empty token is a failure.
  void run(int second, std::string_view token) const {
    const auto job = table->take_job(at(second)).job;
    ASSERT_TRUE(job) << "at " << second;
    EXPECT_FALSE(is_due(second)) << "one run at a time";
    token.empty() ? table->store_problem(*job, "failed", at(second))
                  : table->store(*job, token, std::chrono::seconds(100), at(second));
  }
  std::shared_ptr<ServerTokens> table = *ServerTokens::create();
  TokenKey key{"db", 5432, "ann"};
};

TEST_F(ServerTokensTest, RenewsAtHalfTheLifetimeAndRetriesWithBackoff) {
  EXPECT_TRUE(find(0).wakes_parent);
  EXPECT_EQ(find(0).state, State::Pending);
  run(0, "one");
  EXPECT_EQ(table->take_job(at(49)).look_again, at(50));
  for (const int second : {50, 51, 53, 57, 65, 80, 95}) {
    EXPECT_FALSE(is_due(second - 1));
    run(second, "");
    EXPECT_EQ(find(second).text, "one");
  }
  EXPECT_EQ(find(100).state, State::Failed);
  EXPECT_EQ(find(100).text, "failed");
  run(110, "2");
  EXPECT_EQ(find(110).text, "2");
}

TEST_F(ServerTokensTest, ReplacesARefusedTokenOnceAndThenPauses) {
  find(0);
  run(0, "one");
  const std::uint64_t first = find(0).version;
  EXPECT_TRUE(find(0, first).wakes_parent);
  EXPECT_EQ(find(0).state, State::Pending);
  run(0, "two");
  EXPECT_EQ(find(0, first).text, "two");
  const std::uint64_t second = find(0).version;
  EXPECT_EQ(find(0, second).text, "two");
  table->accepted(key);
  EXPECT_EQ(find(0, second).state, State::Pending);
}

TEST_F(ServerTokensTest, IgnoresAResultFromBeforeClear) {
  find(0);
  const auto old = table->take_job(at(0)).job;
  ASSERT_TRUE(old);
  table->clear();
  find(0);
  table->store(*old, "old", std::chrono::seconds(100), at(0));
  EXPECT_EQ(find(0).state, State::Pending);
}

TEST_F(ServerTokensTest, ForgetsIdleKeysExceptThoseOfServices) {
  find(0);
  EXPECT_FALSE(is_due(8000));
  table->find(key, Use::Service, 0, at(0));
  EXPECT_TRUE(is_due(8000));
}

TEST_F(ServerTokensTest, AFullTableKeepsServingItsKeysAndEvictsOnlyIdleOnes) {
  table->find(key, Use::Service, 0, at(0));
  run(0, "one");
  for (int port = 1; port < static_cast<int>(ServerTokens::kCapacity); ++port)
    ASSERT_EQ(table->find({"other", port, "ann"}, Use::Client, 0, at(1)).state, State::Pending);
  const TokenKey late{"db", 5432, "bob"};
  EXPECT_EQ(table->find(late, Use::Client, 0, at(60)).state, State::TableFull);
  EXPECT_EQ(table->find(late, Use::Client, 0, at(62)).state, State::Pending);
  EXPECT_EQ(find(62).text, "one");
}

} // namespace
} // namespace weir::shmem

// The back-off for a standby that refuses logins.
#include <gtest/gtest.h>

#include "child/pool/refusal_backoff.h"

namespace weir::child {
namespace {

using std::chrono::seconds;

TEST(RefusalBackoff, ThePauseDoublesWithEachRetryUpToALimit) {
  RefusalBackoff backoff;
  Monotonic now(seconds(100));
  for (const int pause : {5, 10, 20, 20}) {
    EXPECT_EQ(backoff.on_failure(now, std::nullopt), pause > 5);
    EXPECT_FALSE(backoff.on_failure(now + seconds(1), std::nullopt));
    now += seconds(pause);
    EXPECT_FALSE(backoff.retry_is_due(now - Milliseconds(1)));
    EXPECT_TRUE(backoff.retry_is_due(now));
  }
}

TEST(RefusalBackoff, AFailedClientRetryBlocksReadsAgainAndLeavesItsSecret) {
  RefusalBackoff backoff;
  const Monotonic now(seconds(100));
  backoff.on_failure(now - seconds(5), std::nullopt);
  backoff.let_clients_retry();
  EXPECT_FALSE(backoff.blocks_reads() || backoff.retry_is_due(now));
  backoff.on_failure(now, auth::Secret::from_plain("secret"));
  backoff.on_failure(now, std::nullopt);
  EXPECT_TRUE(backoff.blocks_reads());
  EXPECT_EQ(backoff.secret().value().plain(), "secret");
}

} // namespace
} // namespace weir::child

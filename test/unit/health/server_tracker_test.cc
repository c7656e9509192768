#include "health/server_tracker.h"

#include <gtest/gtest.h>

namespace weir::health {
namespace {

TEST(ServerTracker, another_server_between_two_checks_of_one_is_proof_for_a_while) {
  ServerTracker tracker;
  tracker.checked(7, 100, 101);
  tracker.sighted(8, 200, 201);
  tracker.checked(7, 199, 202);
  EXPECT_FALSE(tracker.has_several(202)) << "that check may have preceded a restart";
  tracker.checked(7, 300, 301);
  EXPECT_TRUE(tracker.has_several(301));
  EXPECT_FALSE(tracker.has_several(300 + ServerTracker::kMemory));
}

TEST(ServerTracker, a_restart_is_no_proof) {
  ServerTracker tracker;
  tracker.checked(7, 100, 101);
  tracker.sighted(8, 200, 201);
  tracker.checked(8, 300, 301);
  tracker.sighted(7, 150, 302); // a late report
  tracker.sighted(0, 310, 311);
  tracker.checked(8, 400, 401);
  EXPECT_FALSE(tracker.has_several(401));
}

TEST(ServerId, only_a_plausible_number_is_one) {
  EXPECT_EQ(parse_server_id("0000000000000010"), 946'684'800'000'016);
  for (const char* text : {"", "0", "-1", "1x", "7fffffffffffffff", "fffffffffffffffff"})
    EXPECT_EQ(parse_server_id(text), 0) << text;
}

} // namespace
} // namespace weir::health

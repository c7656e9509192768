#include "health/replay_watch.h"

#include <gtest/gtest.h>

namespace weir::health {
namespace {

using namespace std::chrono_literals;

TEST(ReplayWatch, only_a_wait_at_one_position_begins_a_block) {
  struct Check {
    Milliseconds at;
    bool waits;
    std::uint64_t replayed;
    bool is_blocked;
  };
  ReplayWatch watch;
  for (const Check& check :
       {Check{0ms, true, 10, false}, Check{400ms, true, 20, false}, Check{799ms, true, 20, false},
        Check{800ms, true, 20, true}, Check{1200ms, true, 30, true},
        Check{1600ms, false, 30, false}, Check{2600ms, true, 30, false}}) {
    EXPECT_EQ(watch.checked(check.waits, check.replayed, Monotonic(check.at)), check.is_blocked)
        << check.at.count();
    EXPECT_EQ(watch.waits(), check.waits);
  }
}

} // namespace
} // namespace weir::health

#include "common/base/invariant.h"

#include <gtest/gtest.h>

namespace weir {
namespace {

TEST(Invariant, one_that_holds_has_no_effect) {
  std::atomic<std::uint64_t> count = 0;
  count_violations_in(&count);
  EXPECT_TRUE(WEIR_INVARIANT(1 + 1 == 2));
  count_violations_in(nullptr);
  EXPECT_EQ(count, 0U);
}

TEST(Invariant, a_debug_build_aborts) {
  EXPECT_DEBUG_DEATH(WEIR_INVARIANT(1 + 1 == 3), "internal check failed: 1 \\+ 1 == 3");
}

TEST(Invariant, a_release_build_counts_each_violation_and_logs_each_place_once) {
  std::atomic<std::uint64_t> count = 0;
  count_violations_in(&count);
  testing::internal::CaptureStderr();
  for (const int line : {7, 7, 8}) report_violation("a == b", "some.cc", line);
  const std::string log = testing::internal::GetCapturedStderr();
  count_violations_in(nullptr);
  EXPECT_EQ(count, 3U);
  EXPECT_EQ(std::ranges::count(log, '\n'), 2) << log;
  EXPECT_NE(log.find("internal check failed: a == b (some.cc:7)"), std::string::npos) << log;
}

} // namespace
} // namespace weir

#include "child/memory_limit.h"

#include <gtest/gtest.h>

namespace weir::child {
namespace {

TEST(MemoryLimit, causes) {
  using enum MemoryShortage;
  struct {
    MemoryLimits limits;
    MemoryUse use;
    MemoryShortage cause;
  } const cases[] = {
      {{0, 100, 100}, {999, 999, 999}, None},   {{-1, 0, 0}, {999, 999, 999}, None},
      {{-1, 100, 100}, {90, 999, 90}, None},    {{-1, 100, 100}, {91, 0, 0}, AddressSpace},
      {{-1, 100, 100}, {0, 0, 91}, Machine},    {{50, 100, 100}, {0, 50, 0}, None},
      {{50, 100, 100}, {0, 51, 0}, Configured}, {{500, 100, 0}, {91, 1, 0}, AddressSpace},
  };
  for (const auto& c : cases) EXPECT_EQ(memory_shortage(c.limits, c.use), c.cause) << &c - cases;
}

TEST(MemoryLimit, TheCacheTakesOnlyWhatIsFree) {
  EXPECT_EQ(cache_ceiling({}, {}, 5, 2), UINT64_MAX);
  EXPECT_EQ(cache_ceiling({.address_space = 1000}, {.address_space = 500}, 100, 2), 300U);
  EXPECT_EQ(cache_ceiling({.machine = 1000}, {.resident = 500}, 100, 2), 200U);
  EXPECT_EQ(cache_ceiling({.machine = 1000}, {.resident = 760}, 100, 2), 40U);
  EXPECT_EQ(cache_ceiling({.machine = 1000}, {.resident = 990}, 100, 2), 0U);
}

} // namespace
} // namespace weir::child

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

} // namespace
} // namespace weir::child

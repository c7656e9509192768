#include "health/storage_watch.h"

#include <gtest/gtest.h>

namespace weir::health {
namespace {

TEST(StorageWatch, slow_or_idle_storage_is_not_stalled) {
  StorageWatch watch;
  for (const std::int64_t second : {1, 20}) EXPECT_EQ(watch.checked(false, 5, second * 1000), 0);
  EXPECT_EQ(watch.checked(true, 5, 21'000), 0);
  EXPECT_EQ(watch.checked(true, 6, 40'000), 0);
  EXPECT_EQ(watch.checked(true, 6, 48'000), 8000);
  EXPECT_EQ(watch.checked(false, 6, 49'000), 0);
}

} // namespace
} // namespace weir::health

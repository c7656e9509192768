#include "parent/log_rotation.h"

#include <gtest/gtest.h>

namespace weir::parent {
namespace {

TEST(LogRotationRules, ByAgeAtMultiplesThenBySize) {
  config::Config config;
  config.log_rotation_age = 60;
  config.log_rotation_size = 1;
  EXPECT_EQ(due_rotation(config, 0, 9999, 9999), Rotation::None);
  config.logging_collector = true;
  EXPECT_EQ(due_rotation(config, 0, 3599, 1023), Rotation::None);
  EXPECT_EQ(due_rotation(config, 0, 3599, 1024), Rotation::BySize);
  EXPECT_EQ(due_rotation(config, 3599, 3600, 1024), Rotation::ByAge);
  config.log_rotation_age = config.log_rotation_size = 0;
  EXPECT_EQ(due_rotation(config, 0, 9999, 9999), Rotation::None);
}

} // namespace
} // namespace weir::parent

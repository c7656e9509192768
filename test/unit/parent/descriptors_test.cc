#include "common/process/descriptors.h"

#include <gtest/gtest.h>

namespace weir::process {
namespace {

TEST(Descriptors, Capacity) {
  EXPECT_EQ(client_capacity(20, 1), 1);
  EXPECT_EQ(client_capacity(256, 1), 101);
  EXPECT_EQ(client_capacity(1024, 32), 392);
  EXPECT_EQ(client_capacity(20000, 1), 15850);
}

TEST(Descriptors, TheWarningNamesTheSmallestSufficientLimit) {
  for (const std::int64_t children : {1, 3, 32}) {
    for (const std::int64_t clients : {1000, 50000}) {
      const std::string text = descriptor_warning(256, children, clients);
      const std::int64_t advised = std::stoll(text.substr(text.rfind(' ')));
      EXPECT_EQ(descriptor_warning(advised, children, clients), "");
      EXPECT_GE(client_capacity(advised, children) * children, clients);
      EXPECT_LT(client_capacity(advised - 1, children) * children, clients);
    }
  }
}

} // namespace
} // namespace weir::process

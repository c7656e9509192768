#include "common/base/random.h"

#include <gtest/gtest.h>

#include <set>

namespace weir {
namespace {

TEST(SecretStock, gives_each_secret_once) {
  SecretStock stock;
  std::set<std::uint64_t> seen;
  for (int i = 0; i < 1000; ++i) EXPECT_TRUE(seen.insert(stock.next()).second);
}

} // namespace
} // namespace weir

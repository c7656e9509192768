#include "common/base/number.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace weir {
namespace {

TEST(ParseNumber, accepts_only_a_whole_text_that_fits) {
  EXPECT_EQ(parse_number<int>("-12"), -12);
  EXPECT_EQ(parse_number<int>("fF", 16), 255);
  for (const char* text : {"", " 1", "1 ", "+1", "-1", "1x", "0x1", "65536"})
    EXPECT_FALSE(parse_number<std::uint16_t>(text)) << text;
}

TEST(ParseNumber, bounds_are_inclusive) {
  for (const char* text : {"0", "0.5", "1"}) EXPECT_TRUE(number_between(text, 0.0, 1.0)) << text;
  for (const char* text : {"", "-0.1", "1.1", "nan"})
    EXPECT_FALSE(number_between(text, 0.0, 1.0)) << text;
}

} // namespace
} // namespace weir

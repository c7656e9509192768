#include "common/base/record.h"

#include <gtest/gtest.h>

namespace weir::record {
namespace {

using Older = std::tuple<std::int32_t>;
using Newer = std::tuple<std::int32_t, std::vector<std::pair<std::string, double>>,
                         std::optional<std::string>>;

std::string encoded(const auto& value) {
  std::string bytes;
  encode(bytes, value);
  return bytes;
}

TEST(Record, has_the_protocol_buffers_format) {
  EXPECT_EQ(encoded(Newer{150, {}, "x"}), "\x0a\x06\x08\x96\x01\x1a\x01x");
}

TEST(Record, keeps_empty_elements_and_negative_numbers) {
  const Newer value{-1, {{"", 0}, {"a", -0.5}}, ""};
  EXPECT_EQ(decode<Newer>(as_bytes(encoded(value))), value);
}

TEST(Record, appending_members_is_compatible) {
  EXPECT_EQ(decode<Older>(as_bytes(encoded(Newer{7, {{"a", 1}}, "b"}))), Older{7});
  EXPECT_EQ(decode<Newer>(as_bytes(encoded(Older{7}))), (Newer{7, {}, {}}));
}

TEST(Record, rejects_another_version_type_or_range) {
  EXPECT_FALSE(decode<Older>(as_bytes("\x12" + encoded(Older{7}).substr(1))));
  EXPECT_FALSE(decode<Older>(as_bytes(encoded(std::tuple<std::string>{"7"}))));
  EXPECT_FALSE(decode<Older>(as_bytes(encoded(std::tuple{1ULL << 31U}))));
}

} // namespace
} // namespace weir::record

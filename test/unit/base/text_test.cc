#include "common/base/text.h"

#include <gtest/gtest.h>

#include "common/base/utf8.h"

namespace weir {
namespace {

TEST(Text, trims_and_splits) {
  EXPECT_EQ(trim_spaces("\t a b\r\n"), "a b");
  EXPECT_EQ(trim_spaces("  "), "");
  EXPECT_EQ(split_fields(",a,,", ','), (std::vector<std::string_view>{"", "a", "", ""}));
  std::string_view text = "a b";
  for (const char* field : {"a", "b", ""}) EXPECT_EQ(take_until(text, ' '), field);
}

TEST(Text, takes_only_a_complete_quoted_string) {
  std::string_view text = "'it''s' rest";
  EXPECT_EQ(take_quoted(text, '\''), "it's");
  EXPECT_EQ(text, " rest");
  for (const std::string_view bad : {"", "a", "'", "'a''"}) {
    text = bad;
    EXPECT_FALSE(take_quoted(text, '\''));
    EXPECT_EQ(text, bad);
  }
}

TEST(Text, hex_has_two_digits_for_each_byte) {
  EXPECT_EQ(to_hex({"\0\n\xfe", 3}), "000afe");
}

TEST(Text, utf8_is_as_strict_as_the_server) {
  for (const char* good : {"", "a\xC2\x80", "\xED\x9F\xBF", "\xEF\xBF\xBF", "\xF4\x8F\xBF\xBF"})
    EXPECT_TRUE(is_valid_utf8(good)) << to_hex(good);
  for (const char* bad : {"\x80", "\xC2", "\xC2z", "\xC1\xBF", "\xE0\x9F\xBF", "\xED\xA0\x80",
                          "\xF0\x8F\xBF\xBF", "\xF4\x90\x80\x80"})
    EXPECT_FALSE(is_valid_utf8(bad)) << to_hex(bad);
}

} // namespace
} // namespace weir

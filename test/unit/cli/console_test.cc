#include <gtest/gtest.h>

#include "tools/console_client/options.h"
#include "tools/console_client/output.h"

namespace weir::console_client {
namespace {

using Words = std::vector<std::string>;

TEST(console_command, is_recognized_only_as_the_command) {
  for (const Words& yes : {Words{"console"}, Words{"-f", "x", "console", "SHOW", "POOLS"},
                           Words{"--config-file=x", "console"}, Words{"a.ini", "console"}})
    EXPECT_TRUE(is_console_command(yes)) << yes[0];
  for (const Words& no : {Words{"-f", "console"}, Words{"-u", "console", "a.ini"},
                          Words{"init", "console"}, Words{"--check-config", "console"}})
    EXPECT_FALSE(is_console_command(no)) << no[0];
}

TEST(console_command, words_form_one_command) {
  const Options set = parse_options({"-f", "x", "console", "SET", "a", "=", "-1", "--csv"}).options;
  EXPECT_EQ(set.config_file, "x");
  EXPECT_EQ(set.command, "SET a = -1");
  EXPECT_EQ(set.format, Format::Csv);
  const Options ini = parse_options({"console", "a.ini", "PAUSE", "console"}).options;
  EXPECT_EQ(ini.config_file, "a.ini");
  EXPECT_EQ(ini.command, "PAUSE console");
  EXPECT_FALSE(parse_options({"console"}).options.command);
  EXPECT_NE(parse_options({"console", "--bogus"}).error, "");
}

TEST(console_command, semicolons_and_comments_count_only_outside_quotes) {
  EXPECT_EQ(split_commands(" PAUSE; -- it's; so\nRESUME ;;"), (Words{"PAUSE", "RESUME"}));
  EXPECT_EQ(split_commands(R"(SET POOL "a;'".b = 'x''--;y')"),
            Words{R"(SET POOL "a;'".b = 'x''--;y')"});
  EXPECT_EQ(split_commands("-- nothing"), Words{});
}

TEST(console_command, a_table_expands_when_it_is_wider_than_the_terminal) {
  const Table table{{{"name", false}, {"count", true}}, {{"a long value", "7"}}};
  const std::string aligned = "     name     | count \n"
                              "--------------+-------\n"
                              " a long value |     7\n"
                              "(1 row)\n\n";
  EXPECT_EQ(format_table(table, Format::Automatic, std::nullopt), aligned);
  EXPECT_EQ(format_table(table, Format::Automatic, 22), aligned);
  EXPECT_EQ(format_table(table, Format::Table, 21), aligned);
  EXPECT_EQ(format_table(table, Format::Automatic, 21),
            "-[ RECORD 1 ]-------\nname  | a long value\ncount | 7\n\n");
}

TEST(console_command, control_characters_do_not_reach_a_terminal) {
  const Table table{{{"a", false}}, {{"x\x1b[2J\n\",\xc2\x9b"}}};
  EXPECT_EQ(format_table(table, Format::Csv, 80), "a\n\"x\\x1B[2J\\x0A\"\",\\u009B\"\n");
  EXPECT_EQ(format_table(table, Format::Csv, std::nullopt), "a\n\"x\x1b[2J\n\"\",\xc2\x9b\"\n");
  for (const Format format : {Format::Table, Format::Expanded})
    EXPECT_EQ(format_table(table, format, std::nullopt).find('\x1b'), std::string::npos);
  EXPECT_EQ(printable("\x9b\t\xc3\xa9\n", "\n"), "\xef\xbf\xbd\\x09\xc3\xa9\n");
}

} // namespace
} // namespace weir::console_client

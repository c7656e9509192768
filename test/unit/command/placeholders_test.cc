// What a placeholder becomes, and that the shell takes it for what it was.
#include "common/command/placeholders.h"

#include <gtest/gtest.h>

#include <cstdio>
#include <memory>
#include <string>

namespace weir::command {
namespace {

TEST(Placeholders, AreReplaced) {
  const std::vector<Placeholder> values{
      {'d', "1"}, {'h', "db-1.example.org"}, {'D', "/var/lib/my data"}, {'H', ""}, {'q', "it's"}};
  struct Row {
    const char* command;
    const char* expanded;
  };
  for (const Row& row : {
           Row{"failover.sh %d %h", "failover.sh 1 db-1.example.org"},
           Row{"a %D b", "a '/var/lib/my data' b"},
           Row{"a '%D' b", "a '/var/lib/my data' b"},
           Row{"a \"%D\" b", "a \"/var/lib/my data\" b"},
           Row{"a --dir=%D/base", "a --dir='/var/lib/my data'/base"},
           Row{"a '%q'", "a 'it'\\''s'"},
           Row{"a %H b '%H' \"%H\"", "a \"\" b '' \"\""},
           Row{"100%% %z%", "100% %"},
           Row{"%%d", "%d"},
           Row{"a # %q\nb %q", "a # \nb 'it'\\''s'"},
           Row{"a#%q", "a#'it'\\''s'"},
           Row{"$(cat %d)", "$(cat 1)"},
           Row{"", ""},
       }) {
    const auto expanded = expand(row.command, values);
    ASSERT_TRUE(expanded.has_value()) << row.command;
    EXPECT_EQ(*expanded, row.expanded) << row.command;
  }
}

TEST(Placeholders, AreRefusedWhereQuotesCannotBeTold) {
  for (const char* command :
       {"`a %D`", "\"$(a \"%D\")\"", "${x:-%D}", "cat <<E\n%D\nE", "a \\%D", "a $'x%D'"}) {
    const auto expanded = expand(command, {{'D', "a b"}});
    ASSERT_FALSE(expanded.has_value()) << command << " -> " << *expanded;
    EXPECT_NE(expanded.error().message.find("%D"), std::string::npos);
    EXPECT_TRUE(expand(command, {{'D', "ab"}}).has_value()) << command;
  }
  EXPECT_FALSE(expand("a %D", {{'D', std::string("a\0b", 3)}}).has_value());
}

std::string shell(const std::string& line) {
  const std::unique_ptr<FILE, int (*)(FILE*)> out(popen(line.c_str(), "r"), &pclose);
  std::string text;
  for (int c = 0; (c = std::fgetc(out.get())) != EOF;) text += static_cast<char>(c);
  return text;
}

// Whatever stands in a value, and whatever stands around its place.
TEST(Placeholders, TheShellSeesTheValueAsItWas) {
  const std::string values[] = {"plain", "a b",         "$HOME", "`id`",   "$(id)", "'",       "\"",
                                "\\",    "a'b\"c\\d$e", "; id",  "# x",    "*",     "\n",      "~",
                                "{a,b}", "!x",          "&",     "''\"\"", "\\'",   "-n %d %%"};
  const std::string templates[] = {
      "%v",         "'%v'",       "\"%v\"", "x%v",      "\"a\"%v",  "'a'%v",  "\\'%v",
      "\\\"%v\\\"", "\"\\\"%v\"", "'\\'%v", "\"'%v'\"", "'\"%v\"'", "a\\ %v", "\"\\\\\"%v",
      "\\$%v",      "\"\\$\"%v",  "x#%v",   "'# '%v",   "\"# \"%v", "$%%%v",  "\\\\%v"};
  int seen = 0;
  for (const std::string& form : templates) {
    const std::string plain = shell("printf '[%s]' " + *expand(form, {{'v', "VALUE"}}) + " 2>&1");
    for (const std::string& value : values) {
      const auto expanded = expand(form, {{'v', value}});
      if (!expanded) continue;
      std::string expected = plain;
      const std::size_t at = expected.find("VALUE");
      ASSERT_NE(at, std::string::npos) << form << " gives " << plain;
      expected.replace(at, 5, value);
      EXPECT_EQ(shell("printf '[%s]' " + *expanded + " 2>&1"), expected)
          << form << " with " << value << " is " << *expanded;
      ++seen;
    }
  }
  EXPECT_GT(seen, 350);
}

} // namespace
} // namespace weir::command

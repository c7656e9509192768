#include "common/config/syntax/sections.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "common/config/loader.h"

namespace weir::config {
namespace {

using Pairs = std::vector<std::pair<std::string, std::string>>;

std::string refusal(const auto& result) {
  return result ? "" : result.error().message;
}

TEST(sections, settings) {
  struct {
    const char* value;
    Pairs pairs;
  } const cases[] = {
      {"", {}},
      {"host=h", {{"host", "h"}}},
      {"host = h\tport=5\t", {{"host", "h"}, {"port", "5"}}},
      {"password='a b''c' user=u", {{"password", "a b'c"}, {"user", "u"}}},
      {"connect_query='SELECT ''x=1'''", {{"connect_query", "SELECT 'x=1'"}}},
      {"password=''", {{"password", ""}}},
      {"options=a=b", {{"options", "a=b"}}},
  };
  for (const auto& c : cases)
    EXPECT_EQ(parse_section_entry("name", c.value).value(), c.pairs) << c.value;
}

TEST(sections, errors) {
  for (const char* bad :
       {"word", "host= ", "=x", "a b=c", "host='open", "host=x word", "'host'=x"}) {
    EXPECT_NE(refusal(parse_section_entry("name", bad)).find("key=value"), std::string::npos)
        << bad;
  }
  EXPECT_NE(refusal(check_section("pgbouncer")).find("belongs in a pgbouncer.ini"),
            std::string::npos);
  EXPECT_NE(refusal(check_section("Databases")).find("unknown section [Databases]"),
            std::string::npos);
}

TEST(sections, a_later_line_replaces_an_earlier) {
  const LoadOutcome outcome = load_with({"pgweir.conf", {}, {}}, [](const std::string&) {
    return std::string("[pools]\nu.d = pool_size=1 min_pool_size=1\nu.d = pool_size=3\n");
  });
  ASSERT_NE(outcome.config, nullptr);
  EXPECT_EQ(outcome.config->sections.at("pools").at("u.d"), (Pairs{{"pool_size", "3"}}));
}

} // namespace
} // namespace weir::config

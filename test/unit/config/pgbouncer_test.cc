#include "common/config/pgbouncer.h"

#include <gtest/gtest.h>

#include "common/config/database_route.h"
#include "common/config/diff.h"
#include "common/config/loader.h"

namespace weir::config {
namespace {

LoadOutcome load_ini(const std::string& text, const std::string& included = {}) {
  return load_with({"/c/a.ini", {}, {}, Dialect::PgBouncer, "/c"},
                   [&](const std::string& path) -> Result<std::string> {
                     return path == "/c/a.ini" ? text : included;
                   });
}

TEST(PgBouncerDialect, EveryParameterLoadsAsItIsShown) {
  const Config defaults = default_config(Dialect::PgBouncer);
  for (const std::string_view name : pgbouncer_names()) {
    const std::string value = show_as_pgbouncer(defaults, name);
    const LoadOutcome outcome = load_ini("[pgbouncer]\n" + std::string(name) + " = " + value);
    ASSERT_NE(outcome.config, nullptr) << name << ": " << outcome.errors.at(0).message;
    EXPECT_EQ(name == "conffile" ? "" : show_as_pgbouncer(*outcome.config, name), value) << name;
  }
}

TEST(PgBouncerDialect, ValuesAreReadAsPgBouncerReadsThem) {
  const auto config =
      load_ini(
          "[pgbouncer]\nunix_socket_mode = 0770\nserver_connect_timeout = 1.5\nquery_timeout = 0.2\n"
          "log_connections = 0\nserver_reset_query = RESET ALL; SELECT '#'\nsr_check_user = 'x' # own")
          .config;
  ASSERT_NE(config, nullptr);
  EXPECT_EQ(config->unix_socket_permissions, 0770);
  EXPECT_EQ(config->connect_timeout, 1500);
  EXPECT_EQ(config->query_timeout, 1);
  EXPECT_FALSE(config->log_connections);
  EXPECT_EQ(config->reset_query_list.back(), "SELECT '#'");
  EXPECT_EQ(config->sr_check_user, "x");
  EXPECT_EQ(config->port, 6432);
}

TEST(PgBouncerDialect, LineEndsMarksAndSpacingChangeNothing) {
  const auto clean =
      load_ini("[databases]\na = host=h port=1\n[pgbouncer]\nlisten_port = 7\n").config;
  for (const char* text :
       {"\xef\xbb\xbf[databases]\r\na = host=h port=1\r\n[pgbouncer]\r\nlisten_port = 7\r\n",
        " [ databases ] ; c\n\t'a'=host = h\tport='1'  \n# c\n[PgBouncer]\nlisten_port\t=7",
        "[databases]\na = host=h\xc2\xa0port=1\n[pgbouncer]\nlisten_port = 7",
        "[databases]\n%include more.ini\nlisten_port = 7"}) {
    const auto other = load_ini(text, "a = host=h port=1\n[pgbouncer]").config;
    ASSERT_NE(other, nullptr) << text;
    EXPECT_TRUE(diff(*clean, *other).empty()) << text;
    EXPECT_EQ(database_route(*other, "a")->fingerprint(),
              database_route(*clean, "a")->fingerprint());
  }
}

TEST(PgBouncerDialect, ErrorsNameTheirLine) {
  for (const std::string line : {"listen_port", "listen_port = x", "nonsense = 1", "[pgbouncer",
                                 "[other]", "%include", "%include a.ini"}) {
    const LoadOutcome outcome = load_ini("[pgbouncer]\n\n" + line);
    ASSERT_EQ(outcome.config, nullptr) << line;
    EXPECT_EQ(outcome.errors.at(0).file + ":" + std::to_string(outcome.errors.at(0).line),
              "/c/a.ini:3")
        << line;
  }
  EXPECT_EQ(load_ini("[databases]\na = host=h").config, nullptr);
  EXPECT_EQ(load_ini("[pgbouncer]\n[databases]\nbackend_port0 = 5432").config, nullptr);
}

TEST(DatabaseRoute, EntriesChooseTheirServer) {
  const std::string entries = "[databases]\nown = host=a,b dbname=d user=u\nplain = pool_size=1\n";
  const auto alone = load_ini(entries + "* = host=c port=1\n[pgbouncer]").config;
  const auto nodes =
      load_ini(entries + "[pgbouncer]\nbackend_hostname0 = a\nbackend_port0 = 5432").config;
  const DatabaseRoute own = *database_route(*alone, "own");
  EXPECT_EQ(own.hosts, (std::vector<std::string>{"a", "b"}));
  EXPECT_EQ(std::tuple(own.dbname, own.port, own.user.value_or("")), std::tuple("d", 5432, "u"));
  EXPECT_TRUE(database_route(*alone, "other")->automatic);
  EXPECT_EQ(database_route(*alone, "plain")->hosts, std::vector<std::string>{"/tmp"});
  EXPECT_FALSE(database_route(*nodes, "plain")->direct());
  EXPECT_FALSE(database_route(*nodes, "other").has_value());
  EXPECT_EQ(node_of_route(*nodes, own), -1);
}

} // namespace
} // namespace weir::config

// Files that PgBouncer or Pgpool-II starts with.
#include <gtest/gtest.h>

#include "common/config/differences.h"
#include "common/config/foreign_files.h"
#include "common/config/loader.h"
#include "common/config/parameter.h"

namespace weir::config {
namespace {

LoadOutcome load_as(const std::string& path, const std::string& text, SettingPairs console = {}) {
  LoadRequest request{path, {}, {}};
  request.console = std::move(console);
  return load_with(request, [&](const std::string&) { return text; });
}

struct ValueCase {
  const char* line;
  const char* parameter;
  const char* value;
};

void expect_warning_and_value(const LoadOutcome& outcome, const ValueCase& one) {
  ASSERT_NE(outcome.config, nullptr) << one.line;
  EXPECT_EQ(outcome.warnings.size(), 1U) << one.line;
  EXPECT_EQ(show_parameter(*outcome.config, *find_parameter(one.parameter)), one.value) << one.line;
}

TEST(ForeignFiles, only_a_pgpool_file_keeps_commented_reads_on_the_primary) {
  EXPECT_FALSE(load_as("/c/pgpool.conf", "port = 1").config->allow_sql_comments);
  EXPECT_TRUE(load_as("/c/pgpool.conf", "allow_sql_comments = on").config->allow_sql_comments);
  EXPECT_TRUE(load_as("/c/pgweir.conf", "port = 1").config->allow_sql_comments);
}

TEST(ForeignFiles, PgpoolLinesWarnThereAndFailInPgweirsOwnFile) {
  const ValueCase cases[] = {{"connection_lifetime = 5", "connection_life_time", "0s"},
                             {"invented = 'x'", "port", "9999"},
                             {"backend_wieght0 = 1", "port", "9999"},
                             {"sr_check_user =", "sr_check_user", ""},
                             {"log_connections = on always # x", "log_connections", "on"},
                             {"log_min_messages = debug", "log_min_messages", "debug2"},
                             {"child_life_time = '1.5min'", "child_life_time", "90s"},
                             {"client_idle_limit = 0.2", "client_idle_limit", "1s"},
                             {"num_init_children = 3000", "num_init_children", "2000"},
                             {"log_statement = 'ddl'", "log_statement", "on"},
                             {"load_balance_mode = ''", "load_balance_mode", "on"},
                             {"relcache_size = 0", "relcache_size", "256"}};
  for (const ValueCase& one : cases) {
    expect_warning_and_value(load_as("/c/pgpool.conf", one.line), one);
    EXPECT_EQ(load_as("/pgpool/pgweir.conf", one.line).config, nullptr) << one.line;
    const std::string line = std::string(one.line) + '\n';
    expect_warning_and_value(load_as("/c/pgweir.conf", line + "dialect = pgpool"), one);
    EXPECT_EQ(load_as("/c/pgpool.conf", line + "dialect = pgweir").config, nullptr) << one.line;
  }
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "did you mean \"connection_life_time\"",
                      load_as("/c/pgpool.conf", cases[0].line).warnings.at(0).message);
  expect_warning_and_value(load_as("/c/pgpool.conf", "ssl = on"),
                           {"ssl = on", "client_tls_sslmode", "disable"});
}

TEST(ForeignFiles, MistakesInSecuritySettingsStayErrors) {
  for (const char* line : {"enable_pool_hab = on", "ssl_ca_crt = 'ca'", "sll = on",
                           "ssl =", "wd_auth_key = 'k'", "auth_typ = md5", "port = 5000 ssl = on"})
    EXPECT_EQ(load_as("/c/pgpool.conf", line).config, nullptr) << line;
}

TEST(ForeignFiles, PgBouncerValuesBecomeTheClosestValidOnes) {
  const ValueCase cases[] = {
      {"listen_backlog = -1", "listen_backlog", "0"},
      {"max_db_connections = -1", "max_db_connections", "0"},
      {"stats_period = 604800", "stats_period", "86400s"},
      {"tcp_keepcnt = 200", "tcp_keepcnt", "127"},
      {"unix_socket_mode = 01777", "unix_socket_mode", "0777"},
      {"syslog_facility = mail", "syslog_facility", "DAEMON"},
      {"client_tls_protocols = tlsv1.2:TLSv1.3", "client_tls_protocols", "tlsv1.2,tlsv1.3"},
      {"server_tls_protocols = !tlsv1.0, !tlsv1.1", "server_tls_protocols", "tlsv1.2,tlsv1.3"}};
  for (const ValueCase& one : cases)
    expect_warning_and_value(load_as("/c/p.ini", std::string("[pgbouncer]\n") + one.line), one);
  for (const std::string line : {"listen_port = 70000", "query_timeout = -1", "invented = 1",
                                 "client_tls_protocols = secure,!all", "num_init_children = 0"})
    EXPECT_EQ(load_as("/c/p.ini", "[pgbouncer]\n" + line).config, nullptr) << line;
  EXPECT_EQ(load_as("/c/p.ini", "[pgbouncer]", {{"max_db_connections", "-1"}}).config, nullptr);
}

TEST(ForeignFiles, PgBouncerIgnoresTextAfterTheNumbersOfAnEntry) {
  const LoadOutcome outcome = load_as(
      "/c/p.ini",
      "[pgbouncer]\n[databases]\na = host=h port=5433,5434 pool_size=7; server_lifetime=2min");
  ASSERT_NE(outcome.config, nullptr);
  EXPECT_EQ(outcome.warnings.size(), 2U);
  const SectionSettings& entry = outcome.config->settings.databases.at("a");
  EXPECT_EQ(entry.port, 5433);
  EXPECT_EQ(entry.pool_size, 7);
  EXPECT_EQ(entry.server_lifetime, 120);
}

TEST(ForeignFiles, CarriageReturnsAloneEndLines) {
  for (const std::string end : {"", "\r", "\r\n", "\n"}) {
    const LoadOutcome outcome =
        load_as("/c/pgweir.conf", "# comment\rport = 5000\rmax_pool = 3" + end);
    ASSERT_NE(outcome.config, nullptr);
    EXPECT_EQ(outcome.config->port, 5000);
    EXPECT_EQ(outcome.config->sources.at("max_pool"), "/c/pgweir.conf:3");
  }
}

TEST(ForeignFiles, a_stated_dialect_replaces_the_name) {
  EXPECT_FALSE(load_as("/c/pgweir.conf", "Dialect 'PgPool' # kept").config->allow_sql_comments);
  EXPECT_TRUE(load_as("/c/pgpool.conf", "dialect = pgweir").config->allow_sql_comments);
  EXPECT_TRUE(load_as("/c/pgweir.conf", "# dialect = pgpool").config->allow_sql_comments);
  EXPECT_TRUE(
      load_as("/c/a.conf", "[databases]\ndialect = pool_size=1").config->allow_sql_comments);
  for (const char* line : {"dialect = pgbouncer", "dialect = ''", "dialect = pgpool2"}) {
    const LoadOutcome outcome = load_as("/c/pgpool.conf", line);
    ASSERT_EQ(outcome.errors.size(), 1U) << line;
    EXPECT_NE(outcome.errors[0].message.find("is not one of: pgweir, pgpool"), std::string::npos);
  }
}

TEST(ForeignFiles, the_main_files_dialect_applies_to_included_files) {
  const auto load_two = [](const std::string& main, const std::string& included) {
    return load_with({"/c/main.conf", {}, {}}, [&](const std::string& path) {
      return path == "/c/main.conf" ? "include 'old.conf'\n" + main : included;
    });
  };
  const LoadOutcome outcome = load_two("dialect = pgpool", "invented = 1");
  ASSERT_NE(outcome.config, nullptr);
  EXPECT_FALSE(outcome.config->allow_sql_comments);
  EXPECT_EQ(load_two("", "dialect = pgpool").errors,
            (std::vector<ConfError>{{"/c/old.conf", 1, "dialect must be in the main file"}}));
}

TEST(ForeignFiles, a_wrong_boolean_turns_on_nothing_that_pgpool_lacks_or_that_weakens_logins) {
  for (const char* line : {"auto_promote = 'never'", "allow_clear_text_frontend_auth = 'never'"})
    EXPECT_EQ(load_as("/c/pgpool.conf", line).config, nullptr) << line;
}

TEST(ForeignFiles, connect_timeout_limits_a_login_only_in_pgweirs_own_file) {
  const auto limit = [](const char* path, const std::string& lines) {
    const auto config = load_as(path, "backend_hostname0 = a\nbackend_port0 = 1\n" + lines).config;
    return login_timeout_ms(*config, config->backends.at(0));
  };
  EXPECT_EQ(limit("/c/pgweir.conf", "connect_timeout = 10"), 10);
  EXPECT_EQ(limit("/c/pgpool.conf", "connect_timeout = 10"), 20000);
  EXPECT_EQ(limit("/c/pgpool.conf", "connect_timeout = 10\nhealth_check_timeout0 = 5"), 5000);
  EXPECT_EQ(limit("/c/pgpool.conf", "connect_timeout = 0\nhealth_check_timeout = 0"), 20000);
  EXPECT_EQ(limit("/c/pgpool.conf", "connect_timeout = 60000"), 60000);
}

TEST(ForeignFiles, the_dialect_is_suggested_only_where_it_would_help) {
  const std::pair<const char*, bool> cases[] = {{"log_statement = 'ddl'", true},
                                                {"log_statement = 'ddl'\ndialect = pgweir", false},
                                                {"port = none", false},
                                                {"[pgbouncer]\ninvented = 1", false}};
  for (const auto& [text, helps] : cases) {
    const auto read = [file = std::string(text)](const std::string&) { return file; };
    EXPECT_EQ(loads_as_pgpool_file({"/c/pgweir.conf", {}, {}}, read), helps) << text;
  }
}

} // namespace
} // namespace weir::config

#include "common/config/environment.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "common/config/database_route.h"

namespace weir::config {
namespace {

LoadOutcome load_files(const LoadRequest& request, const Variables& files = {}) {
  return load_with(request, [&](const std::string& path) -> Result<std::string> {
    if (files.contains(path)) return files.at(path);
    return fail(make_error("F0000", "missing"));
  });
}

LoadOutcome without_file(Variables variables, const Variables& files = {}) {
  variables.insert({"PGWEIR_BACKENDS", "db"});
  return load_files({std::string(kNoFile), variables, {}}, files);
}

std::string first_error(const LoadOutcome& outcome) {
  return outcome.errors.empty() ? "" : outcome.errors[0].file + ": " + outcome.errors[0].message;
}

TEST(Environment, variables_of_services_are_ignored_silently) {
  Variables variables;
  for (const std::string service : {"PGWEIR", "PGWEIR_RO", "PGWEIR_HTTP", "PGWEIR_PCP",
                                    "PGWEIR_LISTEN", "PGWEIR_0", "PGWEIR_BACKEND"}) {
    for (const auto& [suffix, value] : Variables{{"_PORT", "tcp://10.0.0.1:5432"},
                                                 {"_SERVICE_HOST", "10.0.0.1"},
                                                 {"_SERVICE_PORT", "5432"},
                                                 {"_SERVICE_PORT_HTTP", "9797"},
                                                 {"_PORT_5432_TCP", "tcp://10.0.0.1:5432"},
                                                 {"_PORT_5432_TCP_PORT", "5432"},
                                                 {"_PORT_53_UDP_ADDR", "10.0.0.1"},
                                                 {"_NAME", "/app/pgweir"},
                                                 {"_ENV_PGWEIR_PORT", "1"}})
      variables[service + suffix] = value;
  }
  for (const char* text : {"port = 7000\n", "[pgbouncer]\nlisten_port = 7000\n"}) {
    const LoadOutcome outcome = load_files({"/f", variables, {}}, {{"/f", text}});
    ASSERT_NE(outcome.config, nullptr) << first_error(outcome);
    EXPECT_EQ(outcome.config->port, 7000);
    EXPECT_EQ(outcome.notices, std::vector<std::string>());
  }
}

TEST(Environment, backends_lists_the_nodes) {
  const LoadOutcome outcome = without_file(
      {{"PGWEIR_BACKENDS", "a, b:5433,[::1]:5434,/run/pg"}, {"PGWEIR_BACKEND_WEIGHT3", "5"}});
  ASSERT_NE(outcome.config, nullptr) << first_error(outcome);
  std::string nodes;
  for (const BackendConfig& node : outcome.config->backends)
    nodes += fmt::format("{} {} {};", node.hostname, node.port, node.weight);
  EXPECT_EQ(nodes, "a 5432 0;b 5433 1;::1 5434 1;/run/pg 5432 5;");
  EXPECT_EQ(without_file({}).config->backends.at(0).weight, 1);
  for (const char* wrong : {"a:", "a:0", "a:70000", "::1", "a b", "postgres://u:secret@h/d"}) {
    const std::string error = first_error(without_file({{"PGWEIR_BACKENDS", wrong}}));
    EXPECT_TRUE(error.starts_with("environment variable PGWEIR_BACKENDS: ")) << wrong;
    EXPECT_EQ(error.find("secret"), std::string::npos);
  }
}

TEST(Environment, weights_of_listed_nodes_follow_roles_unless_they_are_set) {
  struct Case {
    Variables variables;
    std::string file;
    std::string weights; // of the primary, node 0 and node 1
  };
  const std::vector<Case> cases{{{}, "", "0 1 1"},
                                {{{"PGWEIR_PRIMARY_WEIGHT", "2"}}, "", "2 1 1"},
                                {{}, "primary_weight = 2", "2 1 1"},
                                {{{"PGWEIR_PRIMARY_WEIGHT", "-1"}}, "", "-1 0 1"},
                                {{{"PGWEIR_BACKEND_WEIGHT0", "3"}}, "", "-1 3 1"},
                                {{{"PGWEIR_BACKEND_WEIGHT1", "3"}}, "", "-1 0 3"},
                                {{{"PGWEIR_BACKEND_WEIGHT1", "3"}}, "primary_weight = 0", "0 1 3"},
                                {{{"PGWEIR_BACKEND_WEIGHT0", "0"}}, "primary_weight = 2", "2 0 1"}};
  for (Case one : cases) {
    one.variables["PGWEIR_BACKENDS"] = "a,b";
    const auto config = load_files({"/f", one.variables, {}}, {{"/f", one.file}}).config;
    EXPECT_EQ(fmt::format("{} {} {}", config->primary_weight, config->backends.at(0).weight,
                          config->backends.at(1).weight),
              one.weights);
  }
  EXPECT_EQ(without_file({}).config->primary_weight, -1);
  EXPECT_TRUE(first_error(without_file({{"PGWEIR_PRIMARY_WEIGHT", "-0.5"}}))
                  .ends_with("primary_weight: must be 0 or more, or -1 to use backend_weightN"));
}

TEST(Environment, secrets_come_from_files) {
  const Variables files{{"/s", "pass word \r\n"}};
  const auto config = without_file({{"PGWEIR_SR_CHECK_PASSWORD_FILE", "/s"},
                                    {"PGWEIR_HEALTH_CHECK_PASSWORD0_FILE", "/s"},
                                    {"PGWEIR_AUTH_FILE", "/users"}},
                                   files)
                          .config;
  EXPECT_EQ(config->sr_check_password, "pass word ");
  EXPECT_EQ(config->backends.at(0).health_check_password, "pass word ");
  EXPECT_EQ(config->pool_passwd, "/users");
  EXPECT_EQ(first_error(without_file({{"PGWEIR_SR_CHECK_PASSWORD_FILE", "/s"}})),
            "environment variable PGWEIR_SR_CHECK_PASSWORD_FILE: cannot read \"/s\": missing");
  EXPECT_EQ(without_file(
                {{"PGWEIR_SR_CHECK_PASSWORD_FILE", "/s"}, {"PGWEIR_SR_CHECK_PASSWORD", ""}}, files)
                .config,
            nullptr);
}

TEST(Environment, the_login_method_without_a_file) {
  const std::vector<std::pair<Variables, std::string>> cases{
      {{}, "scram-sha-256 check"},
      {{{"PGWEIR_AUTH_USER", "lookup"}}, "scram-sha-256 lookup"},
      {{{"PGWEIR_USERS", "a:b"}}, "scram-sha-256 "},
      {{{"PGWEIR_AUTH_FILE", "/users"}, {"PGWEIR_AUTH_TYPE", "md5"}}, "md5 "},
      {{{"PGWEIR_ALLOW_CLEAR_TEXT_FRONTEND_AUTH", "off"}}, "scram-sha-256 check"},
      {{{"PGWEIR_ALLOW_CLEAR_TEXT_FRONTEND_AUTH", "on"}}, " "}};
  for (auto [variables, expected] : cases) {
    variables["PGWEIR_SR_CHECK_USER"] = "check";
    const LoadOutcome outcome = without_file(variables);
    const auto& config = outcome.config;
    EXPECT_EQ(outcome.notices, std::vector<std::string>()) << expected;
    EXPECT_EQ(config->auth_type + " " + config->auth_user, expected);
    EXPECT_FALSE(config->auto_promote);
  }
}

TEST(Environment, server_tls_without_a_file) {
  const std::vector<std::pair<Variables, std::string>> cases{
      {{}, "prefer"},
      {{{"PGWEIR_SERVER_TLS_SSLMODE", "disable"}}, "disable"},
      {{{"PGWEIR_SERVER_TLS_CA_FILE", "system"}}, "verify-full"}};
  for (const auto& [variables, mode] : cases)
    EXPECT_EQ(without_file(variables).config->server_tls_sslmode, mode);
}

TEST(Environment, flags_apply_to_listed_backends) {
  const LoadOutcome outcome =
      without_file({{"PGWEIR_BACKENDS", "rw,ro"},
                    {"PGWEIR_BACKEND_FLAG0", "ALWAYS_PRIMARY|DISALLOW_TO_FAILOVER"},
                    {"PGWEIR_BACKEND_FLAG1", "DISALLOW_TO_FAILOVER"}});
  ASSERT_NE(outcome.config, nullptr) << first_error(outcome);
  const auto& nodes = outcome.config->backends;
  EXPECT_TRUE(nodes.at(0).always_primary);
  EXPECT_FALSE(nodes.at(1).always_primary);
  EXPECT_FALSE(nodes.at(0).allow_to_failover || nodes.at(1).allow_to_failover);
}

TEST(Environment, only_an_entry_for_the_first_backend_uses_the_nodes) {
  const Variables files{{"/f", "[databases]\n* = host=rw\nreports = host=ro\n[pgbouncer]\n"}};
  const auto config = load_files({"/f", {{"PGWEIR_BACKENDS", "rw,ro"}}, {}}, files).config;
  EXPECT_FALSE(database_route(*config, "shop")->direct());
  EXPECT_TRUE(database_route(*config, "reports")->direct());
}

TEST(Environment, a_cpu_quota_lowers_pgpools_default_only_if_the_capacity_stays) {
  const std::vector<std::tuple<std::string, std::optional<int>, int>> cases{
      {"", {}, 32},
      {"", 2, 2},
      {"", 64, 32},
      {"num_init_children = 32", 2, 32},
      {"max_pool = 4", 2, 32},
      {"max_client_conn = 0", 2, 32},
      {"max_client_conn = 5000", 2, 5}};
  for (const auto& [text, quota, children] : cases) {
    LoadRequest request{"/f", {}, {}};
    request.cpu_quota = quota;
    EXPECT_EQ(load_files(request, {{"/f", "dialect = pgpool\n" + text}}).config->num_init_children,
              children)
        << text;
  }
}

} // namespace
} // namespace weir::config

// Routes, what a change of one makes outdated, and the typed modes.
#include "common/config/route.h"

#include <gtest/gtest.h>

#include <set>

#include "common/config/loader.h"
#include "common/config/modes.h"
#include "common/config/parameter.h"

namespace weir::config {
namespace {

std::shared_ptr<const Config> loaded(const std::string& text) {
  return load_with({"/c/main.conf", {}, {}},
                   [&](const std::string&) -> Result<std::string> { return text; })
      .config;
}

Route route_of(const std::string& text) {
  return make_route(*loaded(text), "d", "u");
}

TEST(Route, a_shared_connection_is_discarded_whatever_the_ini_file_says) {
  using Queries = std::vector<std::string>;
  const std::string ini = "[pgbouncer]\nserver_reset_query = RESET ALL\n";
  EXPECT_EQ(route_of(ini).abort_queries, (Queries{"ABORT", "RESET ALL"}));
  EXPECT_EQ(route_of(ini).reset_queries, Queries{"RESET ALL"});
  EXPECT_EQ(route_of(ini + "pool_mode = transaction").reset_queries, Queries{"DISCARD ALL"});
}

TEST(Route, a_lifetime_of_zero_depends_on_the_dialect) {
  EXPECT_FALSE(route_of("server_lifetime = 0").use_once);
  EXPECT_TRUE(route_of("[pgbouncer]\nserver_lifetime = 0").use_once);
}

TEST(Route, a_change_outdates_only_what_depends_on_it) {
  const Route before = route_of("[databases]\nd = host=a");
  const std::vector<std::pair<std::string, RouteChange>> cases = {
      {"d = host=a pool_size=3\ne = host=b", RouteChange::Nothing},
      {"d = host=a\n[users]\nother = client_idle_timeout=5", RouteChange::Nothing},
      {"d = host=a\n[users]\nu = client_idle_timeout=5", RouteChange::IdleLimits},
      {"d = host=a connect_query='SET ROLE r'", RouteChange::Connections},
      {"d = host=a timezone=UTC", RouteChange::Server},
      {"d = host=a dbname=other", RouteChange::Server},
      {"d = host=b", RouteChange::Server},
      {"e = host=a", RouteChange::Server}};
  for (const auto& [text, change] : cases) {
    const Route after = route_of("[databases]\n" + text);
    EXPECT_EQ(compare(before, after), change) << text;
    EXPECT_EQ(before.results_key == after.results_key, change < RouteChange::Connections) << text;
  }
}

TEST(Route, a_full_table_still_finds_every_route) {
  RouteTable table(loaded("[databases]\n* = host=a"));
  const RoutePtr first = table.find("d", "u");
  EXPECT_EQ(table.find("d", "u"), first);
  for (std::size_t i = 0; i < RouteTable::kMaxRoutes; ++i) table.find(std::to_string(i), "u");
  EXPECT_NE(table.find("d", "u"), first);
  EXPECT_EQ(table.find("d", "u")->fingerprint, first->fingerprint);
}

template <typename Enum> void expect_distinct(const char* name, Enum Modes::*field) {
  const Parameter& parameter = *find_parameter(name);
  Config config;
  std::set<Enum> seen;
  for (const Choice& choice : choices_of(parameter)) {
    ASSERT_TRUE(set_parameter(config, parameter, choice.word));
    EXPECT_TRUE(seen.insert(modes_of(config).*field).second) << choice.word;
    EXPECT_EQ(modes_of(config).auth_type == AuthType::Unset, config.auth_type.empty());
  }
}

TEST(Modes, each_choice_has_a_value_of_its_own) {
  expect_distinct("auth_type", &Modes::auth_type);
  expect_distinct("backend_clustering_mode", &Modes::clustering);
  expect_distinct("log_backend_messages", &Modes::backend_messages);
}

} // namespace
} // namespace weir::config

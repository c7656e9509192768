// A comment before a read, and a reload of the routing settings under open sessions.
#include <gtest/gtest.h>

#include "test/support/pgweir.h"

namespace weir::test {
namespace {

const std::string kRead = "SELECT v FROM plain WHERE id = 1";

TEST(RoutingSettings, a_leading_comment_keeps_a_read_on_the_primary_if_comments_are_off) {
  Pgweir weir(Cluster::shared(), {{"allow_sql_comments", "off"}});
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, " " + kRead));
  EXPECT_TRUE(weir.reaches_standby(client, "/*pgweir: standby*/ " + kRead));
  EXPECT_EQ(weir.node_of(client, " /*MASTER*/ " + kRead), 0);
  client.must("PGPOOL SET allow_sql_comments = on");
  EXPECT_TRUE(weir.reaches_standby(client, "/*MASTER*/ " + kRead));
}

TEST(RoutingSettings, a_reload_applies_to_open_sessions_and_their_prepared_statements) {
  Pgweir weir(Cluster::shared(), {{"pool_mode", "transaction"}});
  Connection client(weir.conninfo());
  ASSERT_TRUE(client.prepare("s", kRead + " /* prepared */").ok());
  const auto expect_node = [&](const std::string& parameter, const std::string& value, int node) {
    weir.set(parameter, value);
    weir.reload();
    expect_soon(parameter + " = " + value, [&] {
      for (int i = 0; i < 5; ++i) EXPECT_TRUE(client.exec_prepared("s", {}).ok());
      const std::vector<int> nodes = weir.nodes_of("prepared");
      return std::all_of(nodes.end() - 5, nodes.end(), [node](int one) { return one == node; });
    });
  };
  expect_node("database_redirect_preference_list", "'app:1'", 1);
  expect_node("database_redirect_preference_list", "'app:2'", 2);
  expect_node("primary_routing_query_pattern_list", "'.*plain.*'", 0);
  expect_node("primary_routing_query_pattern_list", "'other'", 2);
}

} // namespace
} // namespace weir::test

// primary_weight follows the role of a node.
#include <gtest/gtest.h>

#include <string>

#include "test/support/http_port.h"
#include "test/support/pgweir.h"
#include "test/support/shown.h"

namespace weir::test {
namespace {

constexpr const char* kRead = "SELECT 1";

TEST(PrimaryWeight, a_reload_moves_connected_sessions_with_every_algorithm) {
  const HttpPort http;
  Pgweir weir(Cluster::shared(), {{"backend_weight0", "1000000"},
                                  {"primary_weight", "0"},
                                  {"database_redirect_preference_list", "'app:2(0.0)'"},
                                  {"http_port", http.number()}});
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  EXPECT_EQ(shown(weir, 0, "lb_weight"), "0.000000");
  EXPECT_TRUE(http.replies("/metrics", "\npgweir_node_weight{node=\"0\"} 0\n"));
  for (const std::string algorithm : {"weighted", "least_connections", "least_latency"}) {
    weir.set("load_balance_algorithm", algorithm);
    weir.set("primary_weight", "-1");
    weir.set("backend_weight1", "0");
    weir.reload();
    expect_soon(algorithm + " uses the primary", [&] { return weir.node_of(client, kRead) == 0; });
    weir.set("primary_weight", "0");
    weir.set("backend_weight1", "1");
    weir.reload();
    expect_soon(algorithm + " leaves it", [&] { return weir.node_of(client, kRead) == 1; });
  }
}

TEST(PrimaryWeight, reads_leave_a_promoted_standby_and_return_if_it_is_the_last_node) {
  Cluster cluster;
  Pgweir weir(cluster, {{"backend_weight0", "1"},
                        {"backend_weight2", "0"},
                        {"primary_weight", "0"},
                        {"admin_users", "'postgres'"},
                        {"recovery_user", "'postgres'"},
                        {"pool_mode", "transaction"}});
  Connection client(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(client, kRead));
  weir.set("backend_weight2", "0.000001");
  weir.reload();
  EXPECT_EQ(weir.node_of(client, kRead), 1);

  Connection(weir.conninfo("postgres", "pgweir")).must("SWITCHOVER TO 1 TIMEOUT 60");
  EXPECT_EQ(shown(weir, 1, "lb_weight"), "0.000000");
  EXPECT_EQ(shown(weir, 0, "lb_weight"), "0.999999");
  expect_soon("a read on a standby", [&] { return weir.node_of(client, kRead) != 1; });

  cluster.stop(2);
  if (cluster.answers(0)) cluster.stop(0);
  expect_soon("a read on the primary", [&] { return weir.node_of(client, kRead) == 1; });
}

} // namespace
} // namespace weir::test

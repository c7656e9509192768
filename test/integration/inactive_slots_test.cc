// Replication slots that nothing reads from.
#include <gtest/gtest.h>

#include <string>

#include "test/support/http_port.h"
#include "test/support/pgweir.h"
#include "test/support/shown.h"

namespace weir::test {
namespace {

TEST(InactiveSlots, are_reported_on_every_node_and_their_query_may_fail) {
  Cluster cluster;
  const auto admin = [&](int node) {
    return Connection(cluster.conninfo(node, "postgres", "postgres"));
  };
  for (const int node : {0, 1})
    admin(node).must("SELECT pg_create_physical_replication_slot('left_over', true)");
  admin(0).must("SELECT pg_create_physical_replication_slot('never_used')");
  admin(0).must("SELECT pg_logical_emit_message(true, 'filler', repeat('x', 2000000))");
  admin(0).must("CREATE ROLE checker LOGIN IN ROLE pg_monitor");
  cluster.wait_replayed();
  const HttpPort http;
  Pgweir weir(cluster, {{"inactive_slot_warning_size", "1MB"},
                        {"sr_check_user", "'checker'"},
                        {"sr_check_database", "'postgres'"},
                        {"http_port", http.number()}});
  for (const std::string node : {"0", "1"}) {
    expect_soon("the slot of node " + node, [&] {
      return weir.logged("node " + node + ": replication slot \"left_over\" is inactive") &&
             http.replies("/metrics", "\npgweir_inactive_slot_retained_bytes{node=\"" + node +
                                          "\",slot=\"left_over\"} ");
    });
  }
  EXPECT_TRUE(weir.logged("SELECT pg_drop_replication_slot('left_over');"));
  EXPECT_TRUE(http.replies("/metrics", "\npgweir_inactive_slot_warning_bytes 1048576\n"));
  EXPECT_TRUE(http.replies("/api/v1/status", R"({"name":"left_over",)"));
  EXPECT_FALSE(http.replies("/metrics", "never_used"));

  admin(1).must("SELECT pg_drop_replication_slot('left_over')");
  weir.reload();
  expect_soon("the dropped slot",
              [&] { return !http.replies("/metrics", R"({node="1",slot="left_)"); });

  admin(0).must("REVOKE SELECT ON pg_replication_slots FROM PUBLIC");
  weir.reload();
  expect_soon("the failure", [&] {
    return weir.logged("node 0: the health check cannot read pg_replication_slots: permission") &&
           !http.replies("/metrics", "left_over");
  });
  Connection client(weir.conninfo());
  EXPECT_TRUE(weir.reaches_standby(client, "SELECT 1"));
  EXPECT_EQ(shown(weir, 0, "status"), "up");
  EXPECT_EQ(admin(0).value("SELECT count(*) FROM pg_replication_slots WHERE NOT active"), "2");
}

} // namespace
} // namespace weir::test

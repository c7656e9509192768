// What clients get when a server or a host takes no new connection.
#include <gtest/gtest.h>

#include "test/support/ini_fixture.h"
#include "test/support/login_fixture.h"
#include "test/support/slot_filler.h"

namespace weir::test {
namespace {

TEST(ServerFallbackTest, reads_do_not_wait_for_a_standby_without_slots) {
  const Cluster& cluster = Cluster::shared();
  Pgweir weir(cluster, {{"pool_mode", "transaction"}, {"standby_wait_timeout", "10000"}});
  SlotFiller others(cluster.conninfo(1));
  expect_soon("node 1 is known to be full", [&] {
    others.fill();
    return weir.logged("all its connection slots are taken");
  });
  const auto began = std::chrono::steady_clock::now();
  for (int i = 0; i < 20; ++i) {
    EXPECT_EQ(Connection(weir.conninfo()).value("SELECT 1"), "1");
    ASSERT_LT(std::chrono::steady_clock::now() - began, std::chrono::seconds(9));
  }
  others.release();
  expect_soon("reads on node 1", [&] {
    Connection client(weir.conninfo());
    return weir.node_of(client, "SELECT 1") == 1;
  });
}

} // namespace
} // namespace weir::test

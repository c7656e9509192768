// "pgweir init" with a standby on another machine.
#include <gtest/gtest.h>

#include "test/support/network.h"
#include "test/support/pgweir.h"

namespace weir::test {
namespace {

TEST(InitNetworkTest, a_remote_standby_keeps_its_address_over_a_unix_socket) {
  if (const std::string why = Network::why_not(); !why.empty()) GTEST_SKIP() << why;
  const Network network(2);
  const InNetwork on_primary(network.fd(0));
  const Cluster cluster(Cluster::Listen::Network);
  const std::string port = std::to_string(cluster.port(0));
  // The primary lists any physical replication connection as a standby.
  const Connection standby = [&] {
    const InNetwork on_standby(network.fd(1));
    return Connection("user=postgres replication=true host=" + Network::address(0) +
                      " port=" + port);
  }();
  ASSERT_TRUE(standby.ok()) << standby.error();

  const Pgweir weir(cluster, {}, Pgweir::Unstarted{});
  SpawnOptions init;
  init.argv = {weir.binary(), "-f", weir.folder() + "/new.conf", "init",
               "user=postgres host=" + cluster.socket_folder() + " port=" + port};
  const Output output = run(init);
  EXPECT_EQ(output.code, 0);
  EXPECT_NE(output.out.find("standby " + Network::address(1) + " port " + port), std::string::npos)
      << output.out;
}

} // namespace
} // namespace weir::test

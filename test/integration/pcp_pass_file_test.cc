#include <gtest/gtest.h>

#include "test/support/cluster.h"
#include "test/support/pgweir.h"

namespace weir::test {
namespace {

TEST(PcpPassFile, TrailingBlanksMayBelongToThePassword) {
  const std::string port = std::to_string(reserve_port());
  Pgweir weir(Cluster::shared(), {{"pcp_listen_addresses", "'127.0.0.1'"}, {"pcp_port", port}},
              Pgweir::Unstarted{});
  weir.add_file("pcp.conf", "plain:8fe4c11451281c094a6578e6ddbf5eed\n" // "pw"
                            "blank:fa9531516c03347756d30eb42f4b5d9c\n" // "pw "
                            "other:9dd4e461268c8034f5c8564e155c67a6\n");
  weir.add_file("pcppass", "\xEF\xBB\xBF*:*:*:pw \r\n");
  weir.start();
  for (const std::string user : {"plain", "blank", "other"}) {
    SpawnOptions command;
    command.argv = {
        program_under_test("pcp_node_count"), "-wh", "127.0.0.1", "-p", port, "-U", user};
    command.environment = {{"PCPPASSFILE", weir.folder() + "/pcppass"}};
    command.as_server_user = false;
    const Output output = run(command);
    EXPECT_EQ(output.code, user == "other" ? 1 : 0) << user << ": " << output.out;
  }
}

} // namespace
} // namespace weir::test

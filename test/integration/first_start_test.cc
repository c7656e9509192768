// A status port that is in use does not stop the start, and every program reports its version.
#include <gtest/gtest.h>

#include "test/support/login_fixture.h"

namespace weir::test {
namespace {

TEST(FirstStartTest, a_status_port_that_is_in_use_is_a_warning) {
  const Cluster& cluster = Cluster::shared();
  const Pgweir weir(cluster, {{"http_listen_addresses", "'127.0.0.1'"},
                              {"http_port", std::to_string(cluster.port(0))}});
  EXPECT_EQ(Connection(weir.conninfo()).value("SELECT 1"), "1");
  EXPECT_TRUE(weir.logged("http_port: "));
}

TEST(FirstStartTest, every_program_reports_the_version_of_the_project) {
  for (const std::string program : {"pgweir", "pcp_node_info"}) {
    SpawnOptions options;
    options.argv = {program_under_test(program), "--version"};
    options.as_server_user = false;
    EXPECT_TRUE(mentions(run(options).out, " " + project_version() + "\n"));
  }
  const Pgweir weir(Cluster::shared());
  EXPECT_EQ(Connection(weir.conninfo()).value("SHOW POOL_VERSION"),
            "4.7.0 (pgweir " + project_version() + ")");
  EXPECT_TRUE(weir.logged("started. version " + project_version()));
  EXPECT_TRUE(mentions(read_file(source_dir() + "/NEWS.md"), "\n## " + project_version() + "\n"));
}

} // namespace
} // namespace weir::test

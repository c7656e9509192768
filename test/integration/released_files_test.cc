// Configurations that release 0.1.0 started still start, and an upgrade is visible in the version.
#include <gtest/gtest.h>

#include <filesystem>

#include "test/support/login_fixture.h"

namespace weir::test {
namespace {

TEST(ReleasedFilesTest, settings_that_were_ignored_are_warnings) {
  const Cluster& cluster = Cluster::shared();
  for (const std::string mode : {"''", "'rw-------'", "0999", "1777"}) {
    Pgweir weir(cluster,
                {{"log_file_mode", mode},
                 {"logging_collector", "on"},
                 {"log_directory", "'.'"},
                 {"log_filename", "'collected'"},
                 {"http_listen_addresses", "'127.0.0.1'"},
                 {"http_port", std::to_string(cluster.port(0))}},
                Pgweir::Unstarted{});
    weir.add_file("pgweir.conf", read_file(weir.config_file()) +
                                     "[tenants]\nweb = user=app colour=blue\nt = any=thing\n");
    weir.launch();
    ASSERT_TRUE(weir.wait_ready()) << weir.log();
    EXPECT_EQ(Connection(weir.conninfo()).value("SELECT 1"), "1");
    const std::string file = weir.folder() + "/collected";
    const std::string log = weir.log() + read_file(file);
    for (const std::string warning : {"log_file_mode: ", "http_port: ", "unknown key \"colour\""})
      EXPECT_TRUE(mentions(log, warning)) << warning;
    using std::filesystem::perms;
    EXPECT_EQ(std::filesystem::status(file).permissions(), perms::owner_read | perms::owner_write);
  }
}

TEST(ReleasedFilesTest, every_program_reports_the_version_of_the_project) {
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

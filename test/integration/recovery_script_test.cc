// etc/recovery_1st_stage.sample on a machine that has no data directory to take the version from.
#include <gtest/gtest.h>

#include <filesystem>
#include <string>

#include "test/support/cluster.h"
#include "test/support/paths.h"

namespace weir::test {
namespace {

TEST(RecoveryScriptTest, the_primary_reports_which_programs_to_use) {
  const Cluster& cluster = Cluster::shared();
  const std::string folder = make_folder("script");
  // The stray file stops the script between choosing its programs and copying the primary.
  std::filesystem::create_directory(folder + "/data");
  give_to_server_user(folder + "/data");
  write_file(folder + "/data/stray", "");
  write_file(folder + "/script", read_file(source_dir() + "/etc/recovery_1st_stage.sample"));
  SpawnOptions options;
  options.argv = {"/bin/sh",
                  folder + "/script",
                  folder + "/on_another_machine",
                  "127.0.0.1",
                  folder + "/data",
                  std::to_string(cluster.port(0)),
                  "3",
                  std::to_string(reserve_port()),
                  "127.0.0.1"};
  // Debian has psql in the PATH, but not pg_ctl.
  const bool debian = postgres_bin().starts_with("/usr/lib/postgresql/");
  options.environment = {{"PATH", (debian ? "" : postgres_bin() + ":") + "/usr/bin:/bin"},
                         {"HOME", folder}};
  const Output output = run(options);
  EXPECT_NE(output.out.find("is not empty and holds no server"), std::string::npos) << output.out;
  remove_folder(folder);
}

} // namespace
} // namespace weir::test

// Watchdog settings that can never work fail --check-config and the start. No server is needed.
#include <gtest/gtest.h>

#include <filesystem>
#include <fmt/format.h>
#include <string>
#include <vector>

#include "test/support/pgweir.h"
#include "test/support/scoped_folder.h"

namespace weir::test {
namespace {

TEST(WatchdogSettingsTest, an_empty_key_with_another_machine_is_refused_in_one_line) {
  const ScopedFolder folder("wd_settings");
  // A copy, because the server user may not be able to reach the build tree.
  const std::string program = folder.path("pgweir");
  std::filesystem::copy_file(program_under_test(), program);
  folder.write("pgpool_node_id", "0\n");
  for (const std::string role : {"proxy", "witness"}) {
    folder.write("pgweir.conf", "use_watchdog = on\nwd_role = " + role +
                                    "\nhostname0 = localhost\nhostname1 = 'weir-b.invalid'\n");
    for (const std::vector<std::string>& arguments :
         {std::vector<std::string>{program, "--check-config", "pgweir.conf"},
          std::vector<std::string>{program, "-n", "-f", "pgweir.conf"}}) {
      const Output output = run(folder.command(arguments));
      EXPECT_EQ(output.code, 1) << role << " " << arguments[1];
      EXPECT_EQ(output.out,
                "pgweir: wd_authkey is empty, but hostname1 \"weir-b.invalid\" is not a loopback "
                "address (Set wd_authkey to the same secret on all machines.)\n")
          << role << " " << arguments[1];
    }
  }
}

TEST(WatchdogSettingsTest, a_pair_on_the_database_machines_gets_a_warning) {
  const ScopedFolder folder("wd_pair");
  const std::string program = folder.path("pgweir");
  std::filesystem::copy_file(program_under_test(), program);
  folder.write("pgpool_node_id", "0\n");
  const std::string pair = "use_watchdog = on\nwd_authkey = 'a secret'\nsr_check_user = 'pgweir'\n"
                           "hostname0 = 'a.invalid'\nhostname1 = 'b.invalid'\n"
                           "backend_hostname0 = 'c.invalid'\nbackend_hostname1 = 'b.invalid'\n"
                           "backend_port0 = 5432\nbackend_port1 = 5432\nauto_promote = on\n";
  const auto warns = [&](const std::string& more) {
    folder.write("pgweir.conf", pair + more);
    const Output output = run(folder.command({program, "--check-config", "pgweir.conf"}));
    EXPECT_EQ(output.code, 0) << output.out;
    return output.out.find("b.invalid runs both a member") != std::string::npos;
  };
  EXPECT_TRUE(warns(""));
  for (const char* remedy : {"wd_fence_command = 'off %h'", "hostname2 = 'c.invalid'",
                             "backend_hostname1 = 'd.invalid'", "auto_promote = off"})
    EXPECT_FALSE(warns(remedy)) << remedy;
  const Output shown = run(folder.command({program, "--show-config", "pgweir.conf"}));
  EXPECT_NE(shown.out.find("wd_heartbeat_deadtime = '3s'"), std::string::npos);
}

TEST(WatchdogSettingsTest, a_witness_that_cannot_open_its_log_stops) {
  const ScopedFolder folder("wd_witness");
  const std::string program = folder.path("pgweir");
  std::filesystem::copy_file(program_under_test(), program);
  folder.write("pgpool_node_id", "0\n");
  std::string settings =
      "use_watchdog = on\nwd_role = witness\nlogfile = 'missing/log'\npid_file_name = 'pid'\nwork_dir = '.'\n";
  for (int id = 0; id < 3; ++id)
    settings += fmt::format("hostname{0} = '127.0.0.1'\nwd_port{0} = {1}\n", id, port_pair());
  folder.write("pgweir.conf", settings);
  const Output output = run(folder.command({program, "-n", "-f", "pgweir.conf"}));
  EXPECT_EQ(output.code, 1);
  EXPECT_NE(output.out.find("missing/log"), std::string::npos) << output.out;
  EXPECT_NE(output.out.find("the witness has stopped"), std::string::npos) << output.out;
}

} // namespace
} // namespace weir::test

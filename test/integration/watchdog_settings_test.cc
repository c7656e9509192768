// Watchdog settings that can never work fail --check-config and the start. No server is needed.
#include <gtest/gtest.h>

#include <filesystem>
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

} // namespace
} // namespace weir::test

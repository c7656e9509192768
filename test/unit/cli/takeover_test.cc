#include <gtest/gtest.h>

#include "tools/deploy/unit_switch.h"
#include "tools/doctor/doctor_advice.h"

namespace weir::tools {
namespace {

TEST(Verdict, says_whether_to_go_on_and_what_a_failover_does) {
  const Predecessor pgpool{"Pgpool-II", 0, {}, "pgpool2"};
  EXPECT_EQ(verdict(0, "", std::nullopt), "ready.");
  EXPECT_EQ(verdict(1, "Failover is off.", pgpool),
            "not ready. Fix each PROBLEM before you replace Pgpool-II, and run doctor again.");
  EXPECT_EQ(verdict(0, "Failover is off.", pgpool),
            "ready to replace Pgpool-II. Failover is off. Next: sudo pgweir take-over pgpool2");
}

TEST(UnitSwitch, keeps_everything_but_the_directory) {
  const auto directives = [](const char* unit) -> std::string {
    const auto result = deploy::switch_unit(unit, "/new");
    if (!result) return "refused";
    return result->drop_in.substr(result->drop_in.find("]\n") + 2);
  };
  const std::pair<const char*, const char*> cases[] = {
      {"ExecStart=/usr/sbin/pgpool -n\nExecReload=/bin/kill -HUP $MAINPID\n",
       "ExecStart=\nExecStart=/new/pgpool -n\nKillMode=mixed\n"},
      {"KillMode=process\r\nExecStart = -pgbouncer \\\r\n# why\r\n  %i.ini\r\n",
       "ExecStart=\nExecStart=-/new/pgbouncer  %i.ini\n"},
      {"KillMode=mixed\nExecStart=/bin/pgpool\nExecStop=/bin/a\nExecStop=/bin/pgpool $STOP stop\n"
       "# /etc/override.conf\nExecStart=\nExecStart=/opt/pgpool -k key",
       "ExecStart=\nExecStart=/new/pgpool -k key\n"
       "ExecStop=\nExecStop=/bin/a\nExecStop=/new/pgpool $STOP stop\n"},
      {"ExecStart=/etc/init.d/pgpool2 start\nExecStop=/bin/pgpool stop", "refused"},
      {"#ExecStart=/bin/pgpool\nExecStart=/bin/sh -c /bin/pgpool", "refused"},
      {"", "refused"}};
  for (const auto& [unit, expected] : cases) EXPECT_EQ(directives(unit), expected) << unit;
  EXPECT_TRUE(deploy::switch_unit("ExecStart=pgpool -n -f x", "/new")->names_file);
  EXPECT_FALSE(deploy::switch_unit("ExecStart=pgpool -n", "/new")->names_file);
}

TEST(UnitSwitch, an_old_pgbouncer_keeps_its_column_name) {
  EXPECT_NE(deploy::release_settings("x PgBouncer 1.23.1 x"), "");
  for (const char* other : {"PgBouncer 1.24.0", "PgBouncer 1.", "pgpool-II version 4.3.5"})
    EXPECT_EQ(deploy::release_settings(other), "") << other;
}

} // namespace
} // namespace weir::tools

#include <gtest/gtest.h>

#include "tools/deploy/unit_switch.h"
#include "tools/doctor/doctor_verdict.h"
#include "tools/doctor/script_needs.h"

namespace weir::tools {
namespace {

using Names = std::set<std::string>;

TEST(ScriptNeeds, programs) {
  const std::pair<const char*, Names> cases[] = {
      {"HOME2=/opt/pg\n${HOME2}/bin/psql -c 'x; /bin/no' >/dev/null 2>&1", {"/opt/pg/bin/psql"}},
      {"if ! \"$HOME/a b\"; then exec /bin/b; fi", {"/users/me/a b", "/bin/b"}},
      {"V=`/bin/initdb -V | awk '{print $3}'`; W=$(/bin/c)", {"/bin/initdb", "/bin/c"}},
      {"# /bin/no\necho a#b; sudo x && pcp_attach_node; pg_ctl", {"sudo", "pcp_attach_node"}},
      {"D=$1; $D/psql; /bin/${1}; ${D//a/b}", {}},
      {"cat > f << EOT\n/bin/no\nEOT\n/bin/yes", {"/bin/yes"}},
      {"echo a \\\n /bin/no >& /dev/null; L=(/no /no); case $1 in /no*) ;; esac", {}},
      {"[ $# -gt 0 ] || /bin/yes", {"/bin/yes"}},
      {"ssh h \"\n/bin/remote\n\"", {"ssh"}},
      {"A=x; A=$A$A$A$A; \"unfinished", {}}};
  for (const auto& [script, programs] : cases)
    EXPECT_EQ(script_needs(script, "/users/me").programs, programs) << script;
}

TEST(ScriptNeeds, ssh) {
  const ScriptNeeds needs = script_needs(R"(KEY=id
OPTIONS="-o A=no -i ~/.ssh/${KEY}"
USER=postgres; BIN=/opt/bin
ssh -T ${OPTIONS} -p $2 ${USER}@$1 "
  set -e
  ${BIN}/pg_ctl -D \"$3\" stop; $4/x
"
/usr/bin/ssh db7 /bin/promote now
ssh %H)",
                                         "/users/me");
  ASSERT_EQ(needs.ssh.size(), 3U);
  EXPECT_EQ(needs.ssh[0].options, (std::vector<std::string>{"-T", "-o", "A=no"}));
  EXPECT_EQ(needs.ssh[0].key_file, "/users/me/.ssh/id");
  EXPECT_EQ(needs.ssh[0].user + '@' + needs.ssh[0].host, "postgres@");
  EXPECT_EQ(needs.ssh[0].programs, Names{"/opt/bin/pg_ctl"});
  EXPECT_EQ(needs.ssh[1].user + '@' + needs.ssh[1].host, "@db7");
  EXPECT_EQ(needs.ssh[1].programs, Names{"/bin/promote"});
  EXPECT_EQ(needs.ssh[2].host, "");
}

TEST(Verdict, says_whether_to_go_on_and_what_a_failover_does) {
  const Predecessor pgpool{"Pgpool-II", 0, {}, "pgpool2"};
  EXPECT_EQ(verdict({}, std::nullopt), "ready.");
  EXPECT_TRUE(
      verdict({0, 0, FailoverOutlook::Command, true}, std::nullopt).ends_with("this pair."));
  EXPECT_EQ(verdict({1, 0, FailoverOutlook::Promotion}, pgpool),
            "not ready. Fix each PROBLEM before you replace Pgpool-II, and run doctor again.");
  EXPECT_EQ(verdict({0, 1, FailoverOutlook::Off}, pgpool),
            "ready to replace Pgpool-II, if each \"test:\" command above succeeds. If the primary "
            "fails, pgweir promotes no standby. Next: sudo pgweir take-over pgpool2");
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

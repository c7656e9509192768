// The commands that move a VIP, for an address that is on no local interface, like an elastic IP.
#include <gtest/gtest.h>

#include <csignal>

#include "test/support/pgweir.h"

namespace weir::test {
namespace {

// For etcd's peers and, on the next port, its clients.
int adjacent_ports() {
  for (;;) {
    const int first = reserve_port();
    if (reserve_port() == first + 1) return first;
  }
}

TEST(EscalationTest, each_command_runs_once_and_in_order) {
  // The pauses show that pgweir waits for a command to end.
  Pgweir weir(Cluster::shared(),
              {{"use_watchdog", "on"},
               {"hostname0", "'127.0.0.1'"},
               {"wd_port0", std::to_string(adjacent_ports())},
               {"delegate_ip", "'192.0.2.10'"},
               {"wd_escalation_command", "'sleep 0.5; echo escalation >> ran'"},
               {"if_up_cmd", "'printf no-newline; echo up $_IP_$ >> ran'"},
               {"arping_cmd", "'grep -q arping ran || echo arping >> ran'"},
               {"if_down_cmd", "'echo down >> ran'"},
               {"wd_de_escalation_command", "'sleep 0.5; echo de-escalation >> ran'"}},
              Pgweir::Unstarted{});
  weir.add_file("pgpool_node_id", "0\n");
  weir.start();
  const auto ran = [&] { return read_file(weir.folder() + "/ran"); };
  ASSERT_TRUE(expect_soon("the announcement", [&] { return ran().ends_with("arping\n"); }))
      << ran();

  // As "systemctl kill" does, this also reaches etcd and the guard of the VIP.
  for (const int number : {SIGHUP, SIGUSR1, SIGUSR2}) {
    for (const pid_t pid : process_tree(weir.pid())) ::kill(pid, number);
  }
  expect_soon("the reload", [&] { return weir.logged("reload: done"); });
  Connection(weir.conninfo()).must("SELECT pg_sleep(0.3)");
  EXPECT_FALSE(weir.logged("etcd has exited"));
  EXPECT_EQ(ran(), "escalation\nup 192.0.2.10\narping\n");

  weir.stop();
  EXPECT_EQ(ran(), "escalation\nup 192.0.2.10\narping\ndown\nde-escalation\n");
}

} // namespace
} // namespace weir::test

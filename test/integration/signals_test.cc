// A signal to every process means what it means when only the parent gets it. systemd, pkill and
// terminals send signals that way.
#include <gtest/gtest.h>
#include <sys/socket.h>

#include <csignal>

#include "test/support/ini_fixture.h"

namespace weir::test {
namespace {

// The parent is last, so that the others cannot have heard from it yet.
void signal_every_process(Pgweir& weir, int number) {
  for (const pid_t pid : weir.processes()) {
    if (pid != weir.pid()) ::kill(pid, number);
  }
  weir.signal(number);
}

void expect_clean_exit(Pgweir& weir) {
  EXPECT_EQ(weir.wait_end(), 0);
  weir.expect_nothing_left();
  EXPECT_FALSE(weir.logged("; restarting it"));
}

TEST(SignalsTest, sigint_lets_the_transactions_of_a_pgbouncer_ini_finish) {
  IniPgweir weir(Cluster::shared(), "app = @0");
  Connection client(weir.conninfo());
  client.must("BEGIN; SELECT 1");
  signal_every_process(weir, SIGINT);
  expect_soon("the shutdown", [&] { return weir.logged("WAIT_FOR_SERVERS"); });
  EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
  expect_clean_exit(weir);
}

TEST(SignalsTest, sigterm_keeps_the_clients_and_the_console_of_a_pgbouncer_ini) {
  IniPgweir weir(Cluster::shared(), "app = @0");
  Connection client(weir.conninfo());
  const std::vector<pid_t> before = weir.processes();
  signal_every_process(weir, SIGTERM);
  // Longer than the parent waits before it takes a signal to be for one process.
  client.must("SELECT pg_sleep(1.2)");
  EXPECT_TRUE(Connection(weir.socket_conninfo("postgres", "pgbouncer")).exec("SHOW POOLS").ok());
  EXPECT_EQ(weir.processes(), before);
  ::shutdown(client.socket(), SHUT_RDWR);
  expect_clean_exit(weir);
}

TEST(SignalsTest, sighup_pause_and_resume_keep_every_process_of_a_pgbouncer_ini) {
  IniPgweir weir(Cluster::shared(), "app = @0");
  Connection client(weir.conninfo());
  const std::vector<pid_t> before = weir.processes();
  weir.write_ini("app = @0", "default_pool_size = 7");
  signal_every_process(weir, SIGHUP);
  expect_soon("the reload", [&] { return weir.logged("reload: done"); });
  signal_every_process(weir, SIGUSR1);
  expect_soon("paused", [&] { return weir.cell("STATE", "key", "paused", "value") == "yes"; });
  signal_every_process(weir, SIGUSR2);
  client.must("SELECT 1");
  EXPECT_EQ(weir.cell("CONFIG", "key", "default_pool_size", "value"), "7");
  EXPECT_EQ(weir.processes(), before);
  signal_every_process(weir, SIGQUIT);
  expect_clean_exit(weir);
}

TEST(SignalsTest, a_smart_stop_keeps_the_helper_processes) {
  Pgweir weir(Cluster::shared(), {{"num_init_children", "1"},
                                  {"http_port", std::to_string(reserve_port())},
                                  {"pcp_listen_addresses", "'127.0.0.1'"},
                                  {"pcp_port", std::to_string(reserve_port())}});
  Connection client(weir.conninfo());
  const std::vector<pid_t> before = weir.processes();
  ASSERT_EQ(before.size(), 6U);
  signal_every_process(weir, SIGTERM);
  expect_soon("the stop", [&] { return weir.logged("stopping (smart"); });
  client.must("SELECT pg_sleep(0.1)");
  EXPECT_EQ(weir.processes(), before);
  signal_every_process(weir, SIGINT);
  expect_clean_exit(weir);
}

TEST(SignalsTest, a_child_that_alone_gets_sigint_keeps_the_transactions_of_a_pgbouncer_ini) {
  IniPgweir weir(Cluster::shared(), "app = @0", "num_init_children = 1");
  Connection client(weir.conninfo());
  client.must("BEGIN; SELECT 1");
  const pid_t child = weir.processes_named("child").at(0);
  ::kill(child, SIGINT);
  expect_soon("a successor", [&] { return weir.processes_named("child").size() == 2; });
  EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
  ::shutdown(client.socket(), SHUT_RDWR);
  expect_soon("it has exited", [&] { return !process_exists(child); });
}

TEST(SignalsTest, a_process_that_alone_gets_a_stop_signal_is_replaced) {
  Pgweir weir(Cluster::shared(), {{"num_init_children", "1"}});
  Connection client(weir.conninfo());
  client.must("BEGIN; SELECT 1");
  const pid_t child = weir.processes_named("child").at(0);
  const pid_t health = weir.processes_named("health").at(0);
  ::kill(child, SIGINT);
  ::kill(health, SIGTERM);
  expect_soon("both have exited",
              [&] { return !process_exists(child) && !process_exists(health); });
  EXPECT_FALSE(client.exec("COMMIT").ok());
  expect_soon("a successor", [&] { return weir.processes_named("health").size() == 1; });
  Connection(weir.conninfo()).must("SELECT 1");
}

} // namespace
} // namespace weir::test

// "pgweir console": finding the instance, who is admitted, output, exit status and Ctrl-C.
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>

#include "test/support/ini_fixture.h"

namespace weir::test {
namespace {

// As the user of the tests, so root has to become the user of the instance.
SpawnOptions console_of(const Pgweir& weir, const std::vector<std::string>& words) {
  SpawnOptions how;
  how.argv = {weir.binary(), "-f", weir.config_file(), "console"};
  how.argv.insert(how.argv.end(), words.begin(), words.end());
  how.as_server_user = false;
  return how;
}

void expect_output(const SpawnOptions& how, int code, const std::string& part) {
  const Output output = run(how);
  EXPECT_EQ(output.code, code) << output.out;
  EXPECT_TRUE(contains(output.out, part)) << output.out;
}

// `script` gets the program as $0 and the configuration file as $1.
SpawnOptions shell_with(const Pgweir& weir, const std::string& script) {
  SpawnOptions how;
  how.argv = {"/bin/sh", "-c", script, weir.binary(), weir.config_file()};
  return how;
}

TEST(ConsoleCommandTest, prints_what_psql_prints_and_reports_failures) {
  Pgweir weir(Cluster::shared(), {{"auth_type", "scram-sha-256"}});
  for (const std::string option : {"--table", "-x", "--csv"}) {
    SpawnOptions psql;
    psql.argv = {postgres_bin() + "/psql",
                 "-X",
                 option == "--table" ? "-q" : option,
                 "-c",
                 "SHOW CONFIG",
                 weir.socket_conninfo("pgweir", "pgweir")};
    EXPECT_EQ(run(console_of(weir, {option, "SHOW", "CONFIG"})).out, run(psql).out) << option;
  }
  SpawnOptions misdirected = console_of(weir, {"SHOW STATE"});
  misdirected.environment = {{"PGHOST", weir.folder() + "/none"},
                             {"PGHOSTADDR", "invalid"},
                             {"PGUSER", "app"},
                             {"PGSERVICE", "missing"},
                             {"PGPORT", "invalid"},
                             {"PGSSLMODE", "invalid"},
                             {"PGTARGETSESSIONATTRS", "standby"}};
  expect_output(misdirected, 0, "active");
  expect_output(console_of(weir, {"SHOW HELP"}), 0, "NOTICE:");
  expect_output(console_of(weir, {"SHOW", "NOTHING"}), 1, "invalid command");
  expect_output(shell_with(weir, R"(printf 'DISABLE app; -- why\n\nwrong\nENABLE app' |
                                    "$0" console -f "$1")"),
                1, "DISABLE\nERROR:");
  EXPECT_TRUE(contains(weir.log(), "runs: DISABLE app"));
  EXPECT_FALSE(contains(weir.log(), "runs: ENABLE app"));

  expect_output(console_of(weir, {"SHUTDOWN"}), 0, "");
  weir.wait_end();
  expect_output(console_of(weir, {"SHOW STATE"}), 2, "pgweir is not running");
  weir.set("unix_socket_directories", "''");
  expect_output(console_of(weir, {"SHOW STATE"}), 2, "no Unix socket is configured");
  weir.set("port", "none");
  expect_output(console_of(weir, {"SHOW STATE"}), 2, "could not load the configuration");
}

TEST(ConsoleCommandTest, ctrl_c_cancels_a_pause) {
  const Pgweir weir(Cluster::shared(), {{"pool_mode", "transaction"}});
  Connection busy(weir.conninfo());
  busy.must("BEGIN; SELECT txid_current()");
  SpawnOptions how = console_of(weir, {"PAUSE"});
  how.output = weir.folder() + "/console.out";
  ChildProcess pause(how);
  Connection console(weir.socket_conninfo("pgweir", "pgweir"));
  ASSERT_TRUE(expect_soon("the pause", [&] { return weir.logged("runs: PAUSE"); }));
  pause.signal(SIGINT);
  EXPECT_EQ(WEXITSTATUS(pause.wait().value_or(0)), 1);
  EXPECT_TRUE(contains(read_file(how.output), "canceling statement")) << read_file(how.output);
  EXPECT_EQ(Connection(weir.conninfo()).value("SELECT 1"), "1");
}

TEST(ConsoleCommandTest, ctrl_c_cancels_a_pause_that_the_parent_has_not_seen_yet) {
  const Pgweir weir(Cluster::shared(),
                    {{"pool_mode", "transaction"}, {"query_wait_timeout", "20"}});
  Connection busy(weir.conninfo());
  busy.must("BEGIN; SELECT txid_current()");
  SpawnOptions how = console_of(weir, {"PAUSE"});
  how.output = weir.folder() + "/console.out";
  ::kill(weir.pid(), SIGSTOP);
  ChildProcess pause(how);
  expect_soon("the pause", [&] { return weir.logged("runs: PAUSE"); });
  pause.signal(SIGINT);
  expect_soon("the request", [&] { return contains(read_file(how.output), "request sent"); });
  ::kill(weir.pid(), SIGCONT);
  EXPECT_EQ(WEXITSTATUS(pause.wait().value_or(0)), 1);
  EXPECT_EQ(Connection(weir.conninfo()).value("SELECT 1"), "1");
}

TEST(ConsoleCommandTest, another_user_is_refused_with_advice) {
  if (::geteuid() != 0) GTEST_SKIP() << "only root can choose a user ID";
  namespace fs = std::filesystem;
  const Pgweir weir(Cluster::shared());
  fs::permissions(weir.folder(), fs::perms::others_exec, fs::perm_options::add);
  SpawnOptions how = console_of(weir, {"PAUSE"});
  how.argv.insert(how.argv.begin(),
                  {"/usr/bin/setpriv", "--reuid=54321", "--regid=54321", "--clear-groups"});
  fs::permissions(weir.config_file(), fs::perms::others_read, fs::perm_options::add);
  expect_output(how, 2, "and you are \"#54321\".\nHINT:  Run \"sudo pgweir console\"");
  fs::permissions(weir.config_file(), fs::perms::others_read, fs::perm_options::remove);
  expect_output(how, 2, "Permission denied\nHINT:  Run \"sudo pgweir console\"");
  EXPECT_FALSE(weir.logged("PAUSE"));
}

TEST(ConsoleCommandTest, reads_a_pgbouncer_ini) {
  Pgweir weir(Cluster::shared(), {}, Pgweir::Unstarted{});
  const std::string ini = weir.folder() + "/pgbouncer.ini";
  weir.add_file(
      "pgbouncer.ini",
      "[databases]\napp = host=127.0.0.1 port=" + std::to_string(Cluster::shared().port(0)) +
          "\n[pgbouncer]\nnum_init_children = 1\nunix_socket_dir = " + weir.folder() +
          "\nlisten_port = " + std::to_string(weir.port()) + "\npidfile = " + weir.pid_file() +
          "\n");
  weir.launch_with({ini});
  ASSERT_TRUE(weir.wait_ready()) << weir.log();
  SpawnOptions how;
  how.argv = {weir.binary(), "console", "-f", ini, "--csv", "SHOW DATABASES"};
  expect_output(how, 0, "\napp,127.0.0.1,");
}

TEST(ConsoleCommandTest, an_instance_without_a_file_has_a_private_socket) {
  if (::access("/etc/pgweir", F_OK) == 0) GTEST_SKIP() << "pgweir is installed here";
  Pgweir weir(Cluster::shared(), {}, Pgweir::Unstarted{});
  SpawnOptions how;
  how.environment = {{"PGWEIR_BACKENDS", "127.0.0.1:" + std::to_string(Cluster::shared().port(0))},
                     {"PGWEIR_PORT", std::to_string(weir.port())},
                     {"PGWEIR_LISTEN_ADDRESSES", "127.0.0.1"},
                     {"PGWEIR_HTTP_PORT", "0"},
                     {"PGWEIR_NUM_INIT_CHILDREN", "1"},
                     {"PGWEIR_PID_FILE_NAME", weir.pid_file()},
                     {"PGWEIR_WORK_DIR", weir.folder()}};
  weir.launch_with({}, how);
  ASSERT_TRUE(weir.wait_ready()) << weir.log();
  const std::filesystem::path directory = "/tmp/pgweir-" + std::to_string(weir.port());
  ASSERT_TRUE(std::filesystem::exists(directory));
  EXPECT_EQ(std::filesystem::status(directory).permissions(), std::filesystem::perms::owner_all);
  how.argv = {weir.binary(), "console", "RELOAD; SHOW STATE"};
  how.as_server_user = false;
  expect_output(how, 0, "active");
  weir.stop();
  EXPECT_FALSE(std::filesystem::exists(directory));
}

} // namespace
} // namespace weir::test

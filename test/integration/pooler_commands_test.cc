// PAUSE, KILL, SET, SHUTDOWN and the related commands, and PgBouncer's signals.
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <csignal>
#include <future>

#include "test/support/ini_fixture.h"
#include "test/support/load.h"
#include "test/support/pending.h"

namespace weir::test {
namespace {

constexpr const char* kServerPid = "SELECT pg_backend_pid()";

std::future<Answer> send_later(Connection& connection, const std::string& sql) {
  return std::async(std::launch::async, [&connection, sql] { return connection.exec(sql); });
}

bool has_answer(const std::future<Answer>& answer) {
  return answer.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
}

class PoolerCommandTest : public testing::Test {
protected:
  IniPgweir weir{Cluster::shared(), "app = @0\nother = @0 dbname=app"};
  Connection client{weir.conninfo()};
  Connection console{weir.socket_conninfo("postgres", "pgbouncer")};
};

TEST_F(PoolerCommandTest, pause_waits_for_transactions_and_holds_only_its_database) {
  client.must("BEGIN; SELECT 1");
  auto pause = send_later(console, "PAUSE app");
  expect_soon("paused", [&] { return weir.cell("DATABASES", "name", "app", "paused") == "1"; });
  Connection(weir.conninfo("app", "other")).must("SELECT 1");
  EXPECT_FALSE(has_answer(pause));
  client.must("COMMIT");
  EXPECT_EQ(pause.get().tag, "PAUSE");
  EXPECT_EQ(weir.cell("SERVERS", "database", "app", "state"), "");
  auto query = send_later(client, "SELECT 2");
  weir.has_waiter("app");
  console.must("RESUME app");
  EXPECT_EQ(query.get().value(), "2");
}

TEST_F(PoolerCommandTest, reconnect_replaces_connections_and_wait_close_waits_for_them) {
  client.must("BEGIN");
  const std::string before = client.value(kServerPid);
  console.must("RECONNECT");
  auto closed = send_later(console, "WAIT_CLOSE app");
  EXPECT_EQ(weir.cell("SERVERS", "remote_pid", before, "close_needed"), "1");
  EXPECT_FALSE(has_answer(closed));
  client.must("COMMIT");
  EXPECT_TRUE(closed.get().ok());
  EXPECT_NE(client.value(kServerPid), before);
}

TEST_F(PoolerCommandTest, disable_refuses_only_new_clients) {
  console.must("DISABLE app");
  EXPECT_TRUE(contains(Connection(weir.conninfo()).error(), "database \"app\" is disabled"));
  client.must("SELECT 1");
  console.must("ENABLE app");
  EXPECT_TRUE(Connection(weir.conninfo()).ok());
}

TEST_F(PoolerCommandTest, kill_ends_a_running_query_and_kill_client_one_client) {
  Connection other(weir.conninfo("app", "other"));
  auto query = send_later(client, "SELECT pg_sleep(60)");
  expect_soon("running", [&] { return weir.cell("POOLS", "database", "app", "sv_active") == "1"; });
  console.must("KILL app");
  EXPECT_FALSE(query.get().ok());
  other.must("SELECT 1");
  console.must("RESUME app");
  Connection survivor(weir.conninfo());
  console.must("KILL_CLIENT " + weir.cell("CLIENTS", "database", "other", "id"));
  EXPECT_FALSE(other.exec("SELECT 1").ok());
  survivor.must("SELECT 1");
}

TEST_F(PoolerCommandTest, suspend_ends_when_its_console_leaves) {
  std::optional<Connection> second(std::in_place, weir.conninfo("postgres", "pgbouncer"));
  second->must("SUSPEND");
  auto query = send_later(client, "SELECT 2");
  weir.has_waiter("app");
  second.reset();
  EXPECT_EQ(query.get().value(), "2");
}

TEST_F(PoolerCommandTest, set_lasts_until_a_reload_and_cannot_name_a_command) {
  console.must("SET default_pool_size = 3");
  EXPECT_EQ(weir.cell("DATABASES", "name", "app", "pool_size"), "3");
  for (const char* refused :
       {"SET failover_command = 'touch x'", "SET listen_port = 1", "SET default_pool_size = many",
        "PAUSE nowhere", "RESUME", "KILL_CLIENT x", "SHUTDOWN soon", "DISABLE"})
    EXPECT_EQ(console.exec(refused).sqlstate, "08P01") << refused;
  EXPECT_FALSE(Connection(weir.conninfo("app", "pgbouncer")).exec("PAUSE").ok());
  console.must("RELOAD");
  EXPECT_EQ(weir.cell("CONFIG", "key", "default_pool_size", "value"), "20");
}

TEST_F(PoolerCommandTest, a_tls_setting_that_is_incomplete_waits_and_changes_nothing) {
  console.must("SET client_tls_sslmode = 'require'");
  ASSERT_EQ(console.notices().size(), 1U);
  EXPECT_TRUE(contains(console.notices()[0], "still using old configuration"));
  EXPECT_EQ(weir.cell("CONFIG", "key", "client_tls_sslmode", "value"), "disable");
}

TEST_F(PoolerCommandTest, every_show_answers) {
  client.must("SELECT 1");
  for (const char* what : {"SOCKETS", "ACTIVE_SOCKETS", "FDS", "PEERS", "PEER_POOLS", "DNS_HOSTS",
                           "DNS_ZONES", "MEM", "LISTS", "STATE"})
    EXPECT_FALSE(console.exec(std::string("SHOW ") + what).columns.empty()) << what;
  EXPECT_EQ(weir.cell("SOCKETS", "type", "S", "state"), "sv_idle");
  EXPECT_EQ(Connection(weir.conninfo("postgres", "pgweir")).exec("SHOW MEM").rows.size(), 2U);
}

TEST_F(PoolerCommandTest, signals_pause_resume_and_wait_for_clients) {
  weir.signal(SIGUSR1);
  expect_soon("paused", [&] { return weir.cell("STATE", "key", "paused", "value") == "yes"; });
  weir.signal(SIGUSR2);
  client.must("SELECT 1");
  weir.signal(SIGTERM);
  expect_soon("port closed",
              [&] { return contains(Connection(weir.conninfo()).error(), "Connection refused"); });
  client.must("SELECT 1");
  ::shutdown(client.socket(), SHUT_RDWR);
  ::shutdown(console.socket(), SHUT_RDWR);
  EXPECT_EQ(weir.wait_end(), 0);
  weir.expect_nothing_left();
}

TEST_F(PoolerCommandTest, shutdown_waits_for_a_transaction) {
  client.must("BEGIN; SELECT 1");
  console.must("SHUTDOWN WAIT_FOR_SERVERS");
  EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
  EXPECT_EQ(weir.wait_end(), 0);
}

TEST(RollingRestartTest, new_clients_reach_the_second_instance) {
  const Cluster& cluster = Cluster::shared();
  IniPgweir old(cluster, "app = @0", "so_reuseport = 1");
  Connection client(old.conninfo());
  const IniPgweir next(cluster, "app = @1",
                       "so_reuseport = 1\nlisten_port = " + std::to_string(old.port()));
  old.signal(SIGTERM);
  expect_soon("only the new instance", [&] {
    int standby = 0;
    while (standby < 20 &&
           Connection(old.conninfo()).exec("SELECT pg_is_in_recovery()").value() == "t")
      ++standby;
    return standby == 20;
  });
  EXPECT_EQ(client.value("SELECT pg_is_in_recovery()"), "f");
}

TEST(RollingRestartTest, reboot_takes_the_port_and_restores_files_that_the_predecessor_removes) {
  IniPgweir old(Cluster::shared(), "app = @0");
  Connection client(old.conninfo());
  SpawnOptions options;
  options.argv = {old.binary(), "-R", "pgbouncer.ini"};
  options.folder = old.folder();
  options.output = old.folder() + "/next.log";
  ChildProcess next(options);
  const auto has_pid_file = [&] {
    return read_file(old.pid_file()).starts_with(std::to_string(next.pid()));
  };
  expect_soon("the successor", has_pid_file);
  client.must("SELECT 1");
  ::unlink(old.pid_file().c_str());
  ::unlink(old.socket_path().c_str());
  expect_soon("restored", [&] { return has_pid_file() && Connection(old.socket_conninfo()).ok(); });
  ::shutdown(client.socket(), SHUT_RDWR);
  EXPECT_EQ(old.wait_end(), 0);
  Connection(old.conninfo()).must("SELECT 1");
  next.signal(SIGINT);
  EXPECT_EQ(next.wait(), 0);
}

TEST(PausedRestartTest, a_restart_of_the_primary_gives_no_error_and_no_failover) {
  Cluster cluster;
  const Pgweir weir(cluster, {{"pool_mode", "transaction"},
                              {"admin_users", "'postgres'"},
                              {"auto_promote", "on"},
                              {"synchronous_mode", "off"},
                              {"promote_delay", "100ms"},
                              {"log_per_node_statement", "off"},
                              {"server_login_retry", "1"}});
  Load load;
  load.statement = "UPDATE plain SET v = v WHERE false";
  load.add(weir.conninfo(), 8);
  expect_soon("load", [&] { return load.all_served(5); });
  Connection console(weir.conninfo("postgres", "pgweir"));
  console.must("PAUSE");
  cluster.stop(0);
  expect_soon("the outage is seen",
              [&] { return contains(console.exec("SHOW POOL_NODES").text(), "down"); });
  cluster.start(0);
  console.must("RESUME");
  expect_soon("load again",
              [&, before = load.done(0, 8)] { return load.done(0, 8) > before + 100; });
  load.stop();
  EXPECT_EQ(load.errors(), "");
  EXPECT_FALSE(weir.logged("promoting node"));
}

TEST(PauseTimeoutTest, it_frees_the_clients_of_a_silent_server) {
  Cluster cluster;
  const IniPgweir weir(cluster, "app = @0\ntimeout = @2 dbname=app", "default_pool_size = 1");
  Connection stuck(weir.conninfo());
  Connection idle(weir.conninfo());
  Connection elsewhere(weir.conninfo("app", "timeout"));
  for (const char* command : {"PAUSE timeout", "RESUME timeout", "PAUSE TIMEOUT 60", "RESUME"})
    weir.must(command);
  EXPECT_FALSE(weir.admin("PAUSE app TIMEOUT 0").ok());
  stuck.must("BEGIN; SELECT 1");
  elsewhere.must("BEGIN; SELECT 1");
  cluster.freeze(0);
  const Pending update(stuck, "UPDATE plain SET v = v");
  weir.must("PAUSE app TIMEOUT 1");
  EXPECT_FALSE(update.answer().ok());
  weir.write_ini("app = @1\ntimeout = @2 dbname=app",
                 "default_pool_size = 1\nquery_wait_timeout = 20");
  weir.must("RELOAD");
  weir.must("RESUME app");
  EXPECT_EQ(idle.value("SHOW port"), std::to_string(cluster.port(1)));
  EXPECT_TRUE(elsewhere.exec("COMMIT").ok());
  cluster.thaw(0);
}

TEST(PauseTimeoutTest, a_login_in_progress_does_not_lead_its_client_to_the_old_server) {
  Cluster cluster;
  const IniPgweir weir(cluster, "app = @0");
  Connection holder(weir.conninfo());
  Connection waiter(weir.conninfo());
  Connection script(weir.conninfo("postgres", "pgbouncer"));
  weir.must("RECONNECT"); // the logins have opened connections
  weir.must("WAIT_CLOSE");
  holder.must("BEGIN; SELECT 1");
  cluster.freeze(0);
  const Pending port(waiter, "SHOW port");
  weir.has_waiter("app");
  const Pending unbounded(script, "PAUSE");
  expect_soon("the pause", [&] { return weir.logged("PAUSE command issued"); });
  weir.must("PAUSE TIMEOUT 1");
  weir.write_ini("app = @1");
  weir.must("RELOAD");
  cluster.thaw(0);
  EXPECT_TRUE(unbounded.answer().ok());
  weir.must("RESUME");
  EXPECT_EQ(port.answer().value(), std::to_string(cluster.port(1)));
}

} // namespace
} // namespace weir::test

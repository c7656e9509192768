// A start with -R either replaces the running instance without loss, or leaves it alone.
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <filesystem>

#include "common/base/unique_fd.h"
#include "test/support/ini_fixture.h"

namespace weir::test {
namespace {

Output reboot(const Pgweir& weir) {
  SpawnOptions options;
  options.argv = {weir.binary(), "-R", "-d", "pgbouncer.ini"};
  options.folder = weir.folder();
  return run(options);
}

TEST(ReplacementTest, a_start_that_fails_leaves_the_running_instance_listening) {
  const IniPgweir old(Cluster::shared(), "app = @0");
  const UniqueFd other(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int taken = reserve_port();
  const sockaddr_in address{
      AF_INET, htons(static_cast<std::uint16_t>(taken)), {htonl(INADDR_LOOPBACK)}, {}};
  ASSERT_EQ(::bind(other.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
  ASSERT_EQ(::listen(other.get(), 1), 0);
  for (const std::string& line : std::vector<std::string>{
           "logfile = missing/log", "pidfile = missing/pid", "unix_socket_group = no_such_group",
           "unix_socket_dir = " + old.folder() + "/missing", "listen_addr = 192.0.2.1",
           "listen_port = " + std::to_string(taken)}) {
    old.write_ini("app = @0", line);
    const Output started = reboot(old);
    EXPECT_EQ(started.code, 1) << line << ": " << started.out;
    ASSERT_TRUE(Connection(old.conninfo()).ok()) << line;
    ASSERT_TRUE(Connection(old.socket_conninfo()).ok()) << line;
    ASSERT_TRUE(std::filesystem::exists(old.pid_file())) << line;
  }
}

TEST(ReplacementTest, an_instance_without_a_unix_socket_is_replaced) {
  IniPgweir old(Cluster::shared(), "app = @0", "unix_socket_dir =");
  Connection client(old.conninfo());
  client.must("BEGIN");
  const Output started = reboot(old);
  ASSERT_EQ(started.code, 0) << started.out;
  EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
  Connection(old.conninfo()).must("SELECT 1");
  ::shutdown(client.socket(), SHUT_RDWR);
  EXPECT_EQ(old.wait_end(), 0);
  ::kill(std::stoi(read_file(old.pid_file())), SIGINT);
  old.expect_nothing_left();
}

TEST(ReplacementTest, debians_pgbouncer_keeps_its_clients) {
  const std::string pgbouncer = "/usr/sbin/pgbouncer";
  if (!std::filesystem::exists(pgbouncer)) GTEST_SKIP() << "pgbouncer is not installed";
  const Cluster& cluster = Cluster::shared();
  const Pgweir weir(cluster, {}, Pgweir::Unstarted{});
  write_file(weir.folder() + "/users", "\"app\" \"app secret\"\n");
  write_file(weir.folder() + "/pgbouncer.ini",
             "[databases]\napp = host=127.0.0.1 port=" + std::to_string(cluster.port(0)) +
                 "\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = " +
                 std::to_string(weir.port()) + "\nunix_socket_dir = " + weir.folder() +
                 "\npidfile = pgweir.pid\nlogfile = log\nauth_type = trust\nauth_file = users\n");
  SpawnOptions options;
  options.argv = {pgbouncer, "-q", "pgbouncer.ini"};
  options.folder = weir.folder();
  options.environment = {{"PGWEIR_WORK_DIR", weir.folder()}};
  const ChildProcess old(options);
  expect_soon("PgBouncer", [&] { return Connection(weir.conninfo()).ok(); });
  Connection client(weir.conninfo());
  client.must("BEGIN");
  options.argv = {weir.binary(), "-R", "-d", "pgbouncer.ini"};
  const Output started = run(options);
  EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
  Connection(weir.conninfo()).must("SELECT 1");
  // Debian 12 has 1.18, and Debian 13 has 1.24.
  options.argv = {pgbouncer, "-V"};
  const bool is_old = run(options).out < "PgBouncer 1.23";
  EXPECT_EQ(started.code, is_old ? 1 : 0) << started.out;
  EXPECT_EQ(contains(started.out, "it is PgBouncer 1."), is_old) << started.out;
}

} // namespace
} // namespace weir::test

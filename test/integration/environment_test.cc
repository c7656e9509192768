// pgweir without a configuration file, as the container image starts it.
#include <gtest/gtest.h>
#include <unistd.h>

#include "test/support/http_port.h"
#include "test/support/pgweir.h"

namespace weir::test {
namespace {

TEST(EnvironmentTest, variables_alone_give_logins_splitting_reloads_and_a_graceful_stop) {
  if (::access("/etc/pgweir", F_OK) == 0) GTEST_SKIP() << "pgweir is installed here";
  const Cluster& cluster = Cluster::shared();
  Pgweir proxy(cluster, {}, Pgweir::Unstarted{});
  const HttpPort http;
  proxy.add_file("secret", "md5 secret\n");
  give_to_server_user(proxy.folder() + "/secret");
  SpawnOptions how;
  how.environment = {{"PGWEIR_BACKENDS", "127.0.0.1:" + std::to_string(cluster.port(0)) +
                                             ",127.0.0.1:" + std::to_string(cluster.port(1))},
                     {"PGWEIR_SR_CHECK_USER", "weir_md5"},
                     {"PGWEIR_SR_CHECK_PASSWORD_FILE", proxy.folder() + "/secret"},
                     {"PGWEIR_USERS", "app:other\nweir_scram:scram secret"},
                     {"PGWEIR_PORT", "tcp://127.0.0.1:1"},
                     {"PGWEIR_LISTEN_PORT", std::to_string(proxy.port())},
                     {"PGWEIR_LISTEN_ADDRESSES", "127.0.0.1"},
                     {"PGWEIR_HTTP_PORT", http.number()},
                     {"PGWEIR_HTTP_LISTEN_ADDRESSES", "127.0.0.1"},
                     {"PGWEIR_LOG_PER_NODE_STATEMENT", "on"},
                     {"PGWEIR_WORK_DIR", "/nonexistent"}};
  proxy.launch_with({"--drain"}, how);
  ASSERT_TRUE(expect_soon("ready", [&] { return http.ready(); })) << proxy.log();

  // The server trusts this role.
  EXPECT_FALSE(Connection(proxy.conninfo("weir_trust") + " password=any").ok());
  const std::string login = proxy.conninfo("weir_scram") + " password='scram secret'";
  Connection idle(login);
  ASSERT_TRUE(idle.ok()) << idle.error();
  EXPECT_TRUE(proxy.reaches_standby(idle, "SELECT 1"));

  SpawnOptions doctor = how;
  doctor.argv = {proxy.binary(), "doctor"};
  doctor.environment["PGWEIR_WORK_DIR"] = proxy.folder();
  const Output checked = run(doctor);
  EXPECT_EQ(checked.code, 0) << "the ports of the running pgweir:\n" << checked.out;

  proxy.add_file("secret", "new secret\n");
  proxy.signal(SIGHUP);
  expect_soon("the new secret", [&] { return proxy.logged("reload: sr_check_password changed"); });

  Connection busy(login);
  busy.must("BEGIN; SELECT txid_current()");
  proxy.signal(SIGTERM);
  expect_soon("not ready", [&] { return !http.ready(); });
  EXPECT_TRUE(http.replies("/healthz", " 200 "));
  EXPECT_EQ(busy.exec("COMMIT").tag, "COMMIT");
  EXPECT_EQ(proxy.wait_end(), 0) << proxy.log();
}

TEST(EnvironmentTest, a_discovery_host_is_enough_to_start_without_a_file) {
  if (::access("/etc/pgweir", F_OK) == 0) GTEST_SKIP() << "pgweir is installed here";
  const Cluster& cluster = Cluster::shared();
  Pgweir proxy(cluster, {}, Pgweir::Unstarted{});
  const std::string server_port = std::to_string(cluster.port(0));
  SpawnOptions how;
  how.environment = {{"PGWEIR_BACKEND_DISCOVERY", "dns"},
                     {"PGWEIR_BACKEND_DISCOVERY_HOST", "127.0.0.1"},
                     {"PGWEIR_BACKEND_DISCOVERY_PORT", server_port},
                     {"PGWEIR_SR_CHECK_USER", "weir_scram"},
                     {"PGWEIR_USERS", "weir_scram:scram secret"},
                     {"PGWEIR_PORT", std::to_string(proxy.port())},
                     {"PGWEIR_LISTEN_ADDRESSES", "127.0.0.1"},
                     {"PGWEIR_HTTP_PORT", "0"},
                     {"PGWEIR_WORK_DIR", proxy.folder()}};
  proxy.launch_with({}, how);
  const auto reaches_the_server = [&] {
    Connection client(proxy.conninfo("weir_scram") + " password='scram secret'");
    return client.ok() && client.exec("SELECT inet_server_port()").value() == server_port;
  };
  EXPECT_TRUE(wait_until(reaches_the_server)) << proxy.log();
}

TEST(EnvironmentTest, doctor_reaches_the_servers_as_a_user_id_without_a_name) {
  if (::access("/etc/pgweir", F_OK) == 0) GTEST_SKIP() << "pgweir is installed here";
  if (::geteuid() != 0) GTEST_SKIP() << "only root can choose a user ID";
  const Cluster& cluster = Cluster::shared();
  const Pgweir proxy(cluster, {}, Pgweir::Unstarted{});
  SpawnOptions how;
  how.as_server_user = false;
  how.argv = {"/usr/bin/setpriv", "--reuid=54321", "--regid=54321",
              "--clear-groups",   proxy.binary(),  "doctor"};
  how.environment = {{"PGWEIR_BACKENDS", "127.0.0.1:" + std::to_string(cluster.port(0))},
                     {"PGWEIR_USERS", "app:app secret"},
                     {"PGWEIR_PORT", std::to_string(proxy.port())},
                     {"PGWEIR_LISTEN_ADDRESSES", "127.0.0.1"},
                     {"PGWEIR_HTTP_PORT", "0"}};
  const Output checked = run(how);
  EXPECT_EQ(checked.code, 0) << checked.out;
}

} // namespace
} // namespace weir::test

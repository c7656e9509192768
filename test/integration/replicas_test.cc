// Several instances behind one port or address.
#include <filesystem>

#include "test/support/ini_fixture.h"
#include "test/support/network.h"
#include "test/support/node_fixture.h"
#include "test/support/pending.h"
#include "test/support/private_names.h"
#include "test/support/raw_client.h"
#include "test/support/tls_files.h"

namespace weir::test {
namespace {

using ReplicasTest = NodeFixture;

TEST_F(ReplicasTest, instances_that_share_a_port_see_each_others_writes) {
  Settings settings{{"so_reuseport", "on"}, {"pool_mode", "transaction"}, {"admin_users", "'app'"}};
  start(settings);
  Connection kept(weir_->conninfo());
  ASSERT_TRUE(weir_->reaches_standby(kept, kCount));
  settings["port"] = std::to_string(weir_->port());
  Pgweir second(cluster_, settings, Pgweir::Unstarted{});
  second.launch();
  ASSERT_TRUE(second.wait_ready());
  weir_->signal(SIGTERM);
  expect_soon("the second instance gets the new clients", [&] {
    Connection client(weir_->conninfo());
    return client.ok() && second.node_of(client, "SELECT 1") >= 0;
  });
  expect_logged("WAIT_FOR_CLIENTS");
  for (const Pgweir* one : {weir_.get(), &second}) {
    const Output state =
        run({.argv = {one->binary(), "-f", one->config_file(), "console", "SHOW CLIENTS"}});
    EXPECT_EQ(state.code, 0) << state.out;
  }
  for (const int node : {1, 2}) sql(node, "SELECT pg_wal_replay_pause()");
  for (int rows = 1; rows <= 3; ++rows) {
    ASSERT_TRUE(insert());
    EXPECT_EQ(kept.value(kCount), std::to_string(rows));
  }
}

TEST(GradualDrainTest, clients_are_served_and_then_closed_between_transactions) {
  for (const char* mode : {"transaction", "session"}) {
    Pgweir weir(Cluster::shared(), {{"pool_mode", mode}, {"shutdown_drain_time", "3600"}},
                Pgweir::Unstarted{});
    weir.start({"--drain"});
    Connection open(weir.conninfo());
    RawClient idle(weir.port());
    idle.login();
    auto job = std::make_unique<Connection>(weir.conninfo());
    job->must("SELECT pg_advisory_lock(7)");
    weir.signal(SIGTERM);
    expect_soon("no new client", [&] { return !Connection(weir.conninfo()).ok(); });
    open.must("BEGIN; UPDATE plain SET v = v WHERE id = 1");
    weir.set("shutdown_drain_time", "1");
    weir.reload();
    EXPECT_TRUE(idle.wait_closed());
    open.must("SELECT pg_sleep(1.2)");
    EXPECT_EQ(
        run({.argv = {weir.binary(), "-f", weir.config_file(), "console", "SHOW CLIENTS"}}).code,
        0);
    EXPECT_TRUE(open.exec("COMMIT").ok());
    EXPECT_EQ(job->value("SELECT pg_advisory_unlock(7)"), "t");
    job.reset();
    EXPECT_EQ(weir.wait_end(), 0);
  }
}

TEST(ReplicaCancelTest, a_request_reaches_the_replica_that_has_its_client) {
  if (const std::string why = Network::why_not(); !why.empty()) GTEST_SKIP() << why;
  PrivateNames names;
  const Cluster cluster;
  Settings settings{{"peer_host", "'replicas.test'"}, {"shutdown_drain_time", "3600"}};
  Pgweir owner(cluster, settings);
  const std::string port = std::to_string(owner.port());
  settings.insert({{"port", port}, {"listen_addresses", "'127.0.0.2'"}});
  Pgweir other(cluster, settings, Pgweir::Unstarted{});
  other.launch();
  ASSERT_TRUE(other.wait_ready());
  const auto cancel_at_other = [&](std::uint32_t pid, std::uint32_t secret) {
    const char* script = "import socket, struct, sys; port, *key = map(int, sys.argv[1:]); "
                         "s = socket.create_connection(('127.0.0.2', port), 20); "
                         "s.send(struct.pack('!4I', 16, 80877102, *key)); s.recv(1)";
    EXPECT_EQ(run({.argv = {"/usr/bin/python3", "-c", script, port, std::to_string(pid),
                            std::to_string(secret)}})
                  .code,
              0);
  };
  RawClient client(owner.port());
  client.login();
  const auto pid = static_cast<std::uint32_t>(client.backend_pid);
  std::uint32_t secret = 0;
  for (const char byte : client.backend_secret)
    secret = secret << 8U | static_cast<unsigned char>(byte);
  client.send(msg::query("/*pgweir: primary*/ SELECT pg_sleep(600)"));
  Connection direct(cluster.conninfo(0));
  const auto sleeps = [&] {
    return direct.value("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") ==
           "1";
  };
  expect_soon("the statement", sleeps);
  owner.signal(SIGTERM);
  cancel_at_other(pid, secret);
  EXPECT_TRUE(other.logged("the name has no address"));
  names.set_dns({"127.0.0.9", "127.0.0.1", "127.0.0.2"}); // the first replica is gone
  cancel_at_other(pid, secret ^ 1U);
  cancel_at_other(pid | 1U << 31U, secret); // it has been forwarded once
  EXPECT_TRUE(sleeps());
  EXPECT_FALSE(owner.logged("could not forward"));
  cancel_at_other(pid, secret);
  EXPECT_EQ(outline(client.read_to_ready()), "T E:57014 Z:I");
}

TEST(ChangedFilesTest, good_files_apply_and_a_bad_one_keeps_its_contents) {
  const TlsFiles tls;
  tls.write("users", "app:first\n");
  Pgweir weir(Cluster::shared(),
              tls.for_clients({{"reload_security_files", "on"},
                               {"auth_type", "scram-sha-256"},
                               {"admin_users", "'app'"},
                               {"pool_passwd", tls.quoted("users")}}),
              Pgweir::Unstarted{});
  weir.launch();
  ASSERT_TRUE(weir.wait_ready());
  const auto logs_in = [&](const std::string& password) {
    return Connection(weir.conninfo() + tls.verifying() + " password=" + password).ok();
  };
  Connection admin(weir.conninfo("app", "pgweir") + tls.verifying() + " password=first");
  const auto warns = [&] { return contains(admin.exec("SHOW WARNINGS").text(), "file_refused"); };
  admin.must("SET default_pool_size = 77");
  weir.set("no_such_parameter", "1"); // an edit in progress

  tls.write("proxy.crt", "not a certificate");
  tls.write("users.new", "app:second\n");
  std::filesystem::rename(tls.folder.path("users.new"), tls.folder.path("users"));
  expect_soon("the new password", [&] { return logs_in("second") && !logs_in("first"); });
  expect_soon("the warning", warns);

  TlsFiles renewed;
  tls.write("ca.crt", renewed.ca.certificate());
  tls.install("proxy", renewed.ca.issue_for_loopback());
  expect_soon("the new certificate", [&] { return logs_in("second") && !warns(); });
  tls.write("users", "<no value>\n");
  expect_soon("the warning", warns);
  EXPECT_TRUE(logs_in("second"));
  const auto config = admin.exec("SHOW CONFIG").rows;
  EXPECT_TRUE(std::ranges::any_of(
      config, [](const Row& row) { return row[0] == "default_pool_size" && row[1] == "77"; }));
}

// Kubernetes updates a mounted Secret by pointing the link ..data to another folder.
TEST(ChangedFilesTest, a_secret_applies_when_its_link_is_replaced) {
  const TlsFiles files;
  const auto mount = [&](const std::string& password) {
    std::filesystem::create_directory(files.folder.path(password));
    files.write(password + "/users", "app:" + password + "\n");
    std::filesystem::create_directory_symlink(password, files.folder.path("..data_tmp"));
    std::filesystem::rename(files.folder.path("..data_tmp"), files.folder.path("..data"));
  };
  mount("first");
  std::filesystem::create_symlink("..data/users", files.folder.path("users"));
  Pgweir weir(Cluster::shared(),
              {{"reload_security_files", "on"},
               {"auth_type", "scram-sha-256"},
               {"pool_passwd", files.quoted("users")}},
              Pgweir::Unstarted{});
  weir.launch();
  ASSERT_TRUE(weir.wait_ready());
  const auto logs_in = [&](const std::string& password) {
    return Connection(weir.conninfo() + " password=" + password).ok();
  };
  ASSERT_TRUE(logs_in("first"));
  mount("second");
  expect_soon("the new password", [&] { return logs_in("second") && !logs_in("first"); });
}

TEST(ChangedFilesTest, only_a_line_without_effect_refuses_a_file) {
  const Cluster& cluster = Cluster::shared();
  Pgweir weir(cluster, {}, Pgweir::Unstarted{});
  weir.add_file("users", "\"app\" \"first\"\n\"postgres\" \"admin\"\n");
  weir.add_file("hba", "host all all 127.0.0.1/32 scram-sha-256\n");
  weir.add_file("pgweir.conf",
                "[databases]\napp = host=127.0.0.1 port=" + std::to_string(cluster.port(0)) +
                    "\n[pgbouncer]\nlisten_addr = 127.0.0.1\nunix_socket_dir =\nauth_type = hba\n"
                    "auth_hba_file = hba\nauth_file = users\nreload_security_files = on\n"
                    "listen_port = " +
                    std::to_string(weir.port()) + "\npidfile = " + weir.pid_file());
  weir.launch();
  ASSERT_TRUE(weir.wait_ready());
  const auto logs_in = [&](const std::string& user, const std::string& password) {
    return Connection(weir.conninfo(user) + " password='" + password + "'").ok();
  };
  weir.add_file("hba", "<no value>\n");
  expect_soon("the refusal", [&] { return weir.logged("A changed file is refused"); });
  EXPECT_TRUE(logs_in("postgres", "admin"));
  // This password only gets a remark, and the other user is withdrawn.
  weir.add_file("users", "app:x #1\n");
  expect_soon("the new file",
              [&] { return logs_in("app", "x #1") && !logs_in("postgres", "admin"); });
}

} // namespace
} // namespace weir::test

// backend_discovery = replication and dns, with real servers.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "test/support/http_port.h"
#include "test/support/ini_fixture.h"
#include "test/support/network.h"
#include "test/support/private_names.h"
#include "test/support/shown.h"
#include "test/support/tls_files.h"

namespace weir::test {
namespace {

constexpr std::chrono::seconds kRemovalPatience{60};

// Only the primary is configured. Discovery skips delayed standbys, such as the shared cluster's.
Settings discovering(Settings settings) {
  settings.insert({{"backend_discovery", "replication"}, {"admin_users", "'app'"}});
  for (const std::string name : {"backend_hostname", "backend_port", "backend_weight"})
    settings.insert({{name + "1", ""}, {name + "2", ""}});
  return settings;
}

std::string address(int port, const std::string& host = "127.0.0.1") {
  return fmt::format("{}:{}", host, port);
}

// "NUMBER=HOST:PORT" for each row of SHOW POOL_NODES.
std::string node_list(const Pgweir& weir) {
  std::string list;
  for (const Row& row : Connection(weir.conninfo("app", "pgweir")).exec("SHOW POOL_NODES").rows)
    list += fmt::format("{}{}={}:{}", list.empty() ? "" : " ", *row[0], *row[1], *row[2]);
  return list;
}

void expect_nodes(const Pgweir& weir, const std::string& list,
                  std::chrono::seconds patience = kPatience) {
  EXPECT_TRUE(wait_until([&] { return node_list(weir) == list; }, patience))
      << node_list(weir) << " instead of " << list;
}

// The functions that name a server run on the primary, so the log says where a read has run.
void expect_reads_on(Pgweir& weir, const std::string& server) {
  expect_soon("reads on " + server, [&] {
    Connection client(weir.conninfo());
    const int node = weir.node_of(client, "SELECT 1");
    return contains(" " + node_list(weir) + " ", fmt::format(" {}={} ", node, server));
  });
}

std::string server_port(const Pgweir& weir, const std::string& database) {
  return Connection(weir.conninfo("app", database)).value("SELECT inet_server_port()");
}

void expect_log(const Pgweir& weir, const std::string& text) {
  expect_soon(text, [&] { return weir.logged(text); });
}

int times_logged(const Pgweir& weir, const std::string& text) {
  const std::string log = weir.log();
  int count = 0;
  for (std::size_t at = 0; (at = log.find(text, at)) != std::string::npos; ++at) ++count;
  return count;
}

void announce_port(Cluster& cluster, int node, int upstream = 0) {
  Connection standby(cluster.conninfo(node, "postgres"));
  standby.must(fmt::format("ALTER SYSTEM SET primary_conninfo = 'host=127.0.0.1 port={} "
                           "user=postgres application_name=n{}:{}'",
                           cluster.port(upstream), node, cluster.port(node)));
  standby.must("SELECT pg_reload_conf()");
}

TEST(DiscoveryTest, a_standby_gets_reads_and_survives_set_reload_and_restart) {
  const Cluster cluster;
  const std::string primary = "0=" + address(cluster.port(0));
  const std::string standby = address(cluster.port(1));
  Pgweir weir(cluster, discovering({}));
  Connection pinned(weir.conninfo());
  pinned.must("CREATE TEMP TABLE mine (i int)");
  expect_log(weir, "its port is unknown");

  Connection console(weir.conninfo("app", "pgweir"));
  console.must("SET backend_discovery_port = " + std::to_string(cluster.port(1)));
  write_file(weir.config_file(), "half edited '");
  expect_reads_on(weir, standby);
  EXPECT_EQ(pinned.value("SELECT count(*) FROM mine"), "0");
  console.must("SET backend_discovery_weight = 2");
  EXPECT_EQ(node_list(weir), primary + " 1=" + standby);

  weir.set("backend_discovery_port", std::to_string(cluster.port(1)));
  weir.set("backend_hostname1", "'127.0.0.1'");
  weir.set("backend_port1", std::to_string(cluster.port(2)));
  weir.reload();
  const std::string all = primary + " 1=" + address(cluster.port(2)) + " 2=" + standby;
  EXPECT_EQ(node_list(weir), all);
  console.must("DETACH NODE 2");
  expect_soon("the new number is stored", [&] {
    return contains(read_file(weir.folder() + "/discovered_nodes"), "node\t2\t");
  });

  weir.stop();
  weir.start();
  EXPECT_EQ(node_list(weir), all);
  EXPECT_TRUE(is_down(weir, 2));
}

TEST(DiscoveryTest, a_server_that_is_configured_under_another_name_is_one_node) {
  const Cluster cluster;
  Pgweir weir(cluster, discovering({{"backend_discovery_port", std::to_string(cluster.port(1))}}));
  expect_reads_on(weir, address(cluster.port(1)));
  weir.set("backend_hostname3", "'" + cluster.socket_folder() + "'");
  weir.set("backend_port3", std::to_string(cluster.port(1)));
  weir.reload();
  expect_nodes(weir, fmt::format("0={} 3={}", address(cluster.port(0)),
                                 address(cluster.port(1), cluster.socket_folder())));
  expect_log(weir, "it is the same server as node 3");
}

TEST(DiscoveryTest, a_missing_privilege_is_logged_once) {
  const Cluster& cluster = Cluster::shared();
  Pgweir weir(cluster, discovering({{"sr_check_user", "'weir_trust'"}}));
  expect_log(weir, "GRANT pg_monitor TO \"weir_trust\"");
  expect_reads_on(weir, address(cluster.port(0)));
  EXPECT_EQ(times_logged(weir, "discovery: "), 1);
}

TEST(DiscoveryTest, a_discovered_address_gets_no_clear_text_password) {
  const Cluster cluster;
  Pgweir weir(cluster, discovering({{"backend_discovery", "dns"},
                                    {"backend_discovery_port", std::to_string(cluster.port(1))},
                                    {"sr_check_user", "'weir_clear'"},
                                    {"sr_check_password", "'clear secret'"}}));
  expect_log(weir, "requests a clear-text password");
  EXPECT_EQ(node_list(weir), "0=" + address(cluster.port(0)));

  weir.set("sr_check_user", "'weir_scram'");
  weir.set("sr_check_password", "'scram secret'");
  weir.reload();
  expect_reads_on(weir, address(cluster.port(1)));

  weir.set("sr_check_user", "'weir_clear'");
  weir.set("sr_check_password", "'clear secret'");
  weir.reload();
  expect_soon("the health check refuses too",
              [&] { return contains(shown(weir, 1, "reason"), "clear-text password"); });
}

TEST(DiscoveryTest, entries_of_a_pgbouncer_ini_that_name_the_primary_are_split) {
  const Cluster cluster;
  IniPgweir weir(cluster, "reports = @2 dbname=app\nshop = @0 dbname=app user=app pool_size=3");
  weir.stop();
  const auto restart = [&](const std::string& main) {
    weir.write_ini("reports = @2 dbname=app\nshop = @0 dbname=app user=app pool_size=3", main);
    SpawnOptions how;
    how.environment = {{"PGWEIR_BACKEND_DISCOVERY", "replication"},
                       {"PGWEIR_BACKEND_DISCOVERY_PORT", std::to_string(cluster.port(1))}};
    weir.launch_with({"pgbouncer.ini"}, how);
    EXPECT_TRUE(weir.wait_ready());
  };
  restart("");
  expect_log(weir, "set sr_check_user and sr_check_password, or auth_user");
  EXPECT_EQ(server_port(weir, "shop"), std::to_string(cluster.port(0)));
  weir.stop();

  restart("auth_user = weir_check\nlog_per_node_statement = on");
  Connection early(weir.conninfo("guest", "shop"));
  expect_soon("reads of a connected client on the standby",
              [&] { return weir.node_of(early, "SELECT 1") == 1; });
  EXPECT_EQ(early.value("SELECT current_user || current_database()"), "appapp");
  early.must("INSERT INTO written (v) VALUES ('discovered')");
  EXPECT_FALSE(weir.logged("its port is unknown"));
  const Answer entries = Connection(weir.conninfo("app", "pgbouncer")).exec("SHOW DATABASES");
  const auto size = std::ranges::find(entries.columns, "pool_size") - entries.columns.begin();
  EXPECT_TRUE(std::ranges::any_of(entries.rows, [&](const Row& row) {
    return row[0] == "shop" && row.at(static_cast<std::size_t>(size)) == "3";
  })) << entries.text();
  EXPECT_EQ(server_port(weir, "reports"), std::to_string(cluster.port(2)));
}

TEST(DiscoverySlowTest, only_physical_standbys_become_nodes_and_a_removed_one_disappears) {
  Cluster cluster;
  announce_port(cluster, 1);
  SpawnOptions receiver;
  receiver.folder = make_folder("wal");
  receiver.argv = {postgres_bin() + "/pg_receivewal",
                   "-D",
                   receiver.folder,
                   "--synchronous",
                   "-d",
                   cluster.conninfo(0, "postgres") +
                       " application_name=wal:" + std::to_string(reserve_port())};
  ChildProcess archiver(receiver);
  const HttpPort http;
  Pgweir weir(cluster, discovering({{"http_port", http.number()}}));
  expect_reads_on(weir, address(cluster.port(1)));
  announce_port(cluster, 2, 1);
  expect_reads_on(weir, address(cluster.port(2)));

  announce_port(cluster, 2);
  cluster.stop(2);
  cluster.start(2);
  Connection client(weir.conninfo());
  cluster.stop(1);
  expect_soon(
      "node 1 is removed",
      [&] {
        EXPECT_TRUE(client.exec("SELECT 1").ok());
        return weir.logged("removed node 1");
      },
      kRemovalPatience);
  expect_nodes(weir, fmt::format("0={} 2={}", address(cluster.port(0)), address(cluster.port(2))));
  expect_soon("the metrics lack node 1", [&] { return !http.replies("/metrics", "node=\"1\""); });
  EXPECT_EQ(times_logged(weir, "removed node"), 1);
  EXPECT_FALSE(weir.logged("cannot check"));

  cluster.start(1);
  expect_reads_on(weir, address(cluster.port(1)));
  EXPECT_EQ(times_logged(weir, "added node 1"), 2);
  archiver.kill_and_reap();
  remove_folder(receiver.folder);
}

TEST(DiscoverySlowTest, a_discovered_standby_is_promoted_only_if_that_is_allowed) {
  Cluster cluster;
  Pgweir weir(cluster, discovering({{"backend_discovery_port", std::to_string(cluster.port(1))},
                                    {"auto_promote", "on"},
                                    {"synchronous_mode", "off"},
                                    {"promote_delay", "100"},
                                    {"recovery_user", "'postgres'"}}));
  expect_reads_on(weir, address(cluster.port(1)));
  expect_log(weir, "node 1 was discovered, and backend_discovery_promote is off");
  EXPECT_FALSE(Connection(weir.conninfo("app", "pgweir")).exec("DETACH NODE 0").ok());
  cluster.stop(0);
  expect_log(weir, "every healthy standby has backend_promote_priorityN = 0");
  EXPECT_EQ(Connection(cluster.conninfo(1)).value("SELECT pg_is_in_recovery()"), "t");

  weir.set("backend_discovery_promote", "on");
  weir.reload();
  expect_log(weir, "node 1 is the primary");
  weir.stop();
  weir.start();
  Connection(weir.conninfo()).must("INSERT INTO written (v) VALUES ('promoted')");
}

TEST(DiscoverySlowTest, a_clear_text_password_requires_a_verified_certificate) {
  const Cluster cluster;
  const TlsFiles files;
  for (const int node : {0, 1}) {
    Connection server(cluster.conninfo(node, "postgres"));
    server.must("ALTER SYSTEM SET ssl_cert_file = " + files.quoted("proxy.crt"));
    server.must("ALTER SYSTEM SET ssl_key_file = " + files.quoted("proxy.key"));
    server.must("ALTER SYSTEM SET ssl = on");
    server.must("SELECT pg_reload_conf()");
    expect_soon("TLS",
                [&] { return Connection(cluster.conninfo(node) + " sslmode=require").ok(); });
  }
  Pgweir weir(cluster, discovering({{"backend_discovery", "dns"},
                                    {"backend_discovery_port", std::to_string(cluster.port(1))},
                                    {"server_tls_sslmode", "require"},
                                    {"sr_check_user", "'weir_clear'"},
                                    {"sr_check_password", "'clear secret'"}}));
  expect_log(weir, "requests a clear-text password");
  weir.set("server_tls_sslmode", "'verify-full'");
  weir.set("server_tls_ca_file", files.quoted("ca.crt"));
  weir.reload();
  expect_reads_on(weir, address(cluster.port(1)));

  weir.set("server_tls_sslmode", "require");
  weir.set("server_tls_ca_file", "");
  weir.set("sr_check_user", "'weir_scram'");
  weir.set("sr_check_password", "'scram secret'");
  weir.stop();
  weir.start();
  expect_reads_on(weir, address(cluster.port(1)));
}

// Servers that share the primary's port, as pods do.
class DiscoveryDnsTest : public testing::Test {
protected:
  void SetUp() override {
    if (const std::string why = Network::why_not(); !why.empty()) GTEST_SKIP() << why;
    names_.emplace();
    cluster_.emplace();
    folder_ = make_folder("pods");
  }
  void TearDown() override {
    weir_.reset();
    for (ChildProcess& pod : pods_) {
      pod.signal(SIGQUIT);
      pod.wait();
    }
    if (!folder_.empty()) remove_folder(folder_);
  }

  std::string pod(int number) const {
    return address(cluster_->port(0), "127.0.0." + std::to_string(number));
  }
  std::string conninfo(int number) const {
    return cluster_->conninfo(0, "postgres", "postgres") + fmt::format(" host=127.0.0.{}", number);
  }
  void start_pod(int number, bool is_standby = true) {
    SpawnOptions how;
    how.folder = folder_;
    const std::string data = fmt::format("{}/{}", folder_, number);
    how.argv = {
        postgres_bin() + "/initdb", "-D", data, "-U", "postgres", "--no-sync", "--no-locale"};
    if (is_standby)
      how.argv = {postgres_bin() + "/pg_basebackup",
                  "-D",
                  data,
                  "-R",
                  "-c",
                  "fast",
                  "--no-sync",
                  "-d",
                  conninfo(1)};
    ASSERT_EQ(run(how).code, 0);
    how.argv = {postgres_bin() + "/postgres",
                "-D",
                data,
                "-k",
                "",
                "-h",
                fmt::format("127.0.0.{}", number),
                "-p",
                std::to_string(cluster_->port(0))};
    how.output = data + ".log";
    pods_.emplace_back(how);
    expect_soon("the pod starts", [&] { return Connection(conninfo(number)).ok(); });
  }
  void start(Settings settings) {
    settings.insert({{"backend_discovery", "dns"},
                     {"backend_discovery_host", "'pods.test'"},
                     {"sr_check_user", "'postgres'"},
                     {"sr_check_database", "'postgres'"},
                     {"dns_max_ttl", "1"}});
    weir_.emplace(*cluster_, discovering(settings), Pgweir::Unstarted{});
    weir_->launch();
    ASSERT_TRUE(weir_->wait_ready());
  }
  void expect_write() const {
    Connection(weir_->conninfo()).must("INSERT INTO written (v) VALUES ('pod')");
  }

  std::optional<PrivateNames> names_;
  std::optional<Cluster> cluster_;
  std::string folder_;
  std::vector<ChildProcess> pods_;
  std::optional<Pgweir> weir_;
};

TEST_F(DiscoveryDnsTest, the_name_alone_is_enough_and_a_promotion_is_followed) {
  start_pod(2);
  start_pod(3, false);
  names_->set_dns({"127.0.0.2", "127.0.0.1"});
  start({{"backend_hostname0", ""},
         {"backend_port0", ""},
         {"backend_weight0", ""},
         {"backend_discovery_port", std::to_string(cluster_->port(0))}});
  expect_write();
  expect_reads_on(*weir_, pod(2));

  names_->set_dns({"127.0.0.1", "127.0.0.2", "127.0.0.3"});
  expect_log(*weir_, pod(3) + " is not used: it belongs to another cluster");
  names_->set_dns({});
  expect_log(*weir_, "cannot resolve \"pods.test\"");
  const std::string both = fmt::format("0={} 1={}", pod(1), pod(2));
  EXPECT_EQ(node_list(*weir_), both);

  cluster_->stop(0);
  Connection(conninfo(2)).must("SELECT pg_promote()");
  expect_write();
  weir_->stop();
  weir_->launch();
  ASSERT_TRUE(weir_->wait_ready());
  expect_write();
  EXPECT_EQ(node_list(*weir_), both);
  names_->set_dns({"127.0.0.2"});
  expect_nodes(*weir_, "1=" + pod(2), kRemovalPatience);
  expect_write();
}

TEST_F(DiscoveryDnsTest, a_recreated_cluster_replaces_the_one_that_is_gone) {
  names_->set_dns({"127.0.0.1"});
  start({{"backend_hostname0", ""},
         {"backend_port0", ""},
         {"backend_weight0", ""},
         {"backend_discovery_port", std::to_string(cluster_->port(0))}});
  expect_write();
  cluster_->stop(0);
  start_pod(3, false);
  names_->set_dns({"127.0.0.3"});
  const std::string conninfo = weir_->conninfo("postgres", "postgres");
  expect_soon(
      "the new cluster serves",
      [&] { return Connection(conninfo).exec("SELECT inet_server_addr()").value() == "127.0.0.3"; },
      kRemovalPatience);
  EXPECT_TRUE(weir_->logged("its cluster was replaced"));
}

TEST_F(DiscoveryDnsTest, a_service_address_of_the_primary_is_not_added_again) {
  start_pod(2);
  Connection(cluster_->conninfo(0, "postgres"))
      .must("ALTER SYSTEM SET listen_addresses = '127.0.0.1, 127.0.0.9'");
  cluster_->stop(0);
  cluster_->start(0);
  names_->set_hosts("127.0.0.9 rw.test\n");
  names_->set_dns({"127.0.0.1", "127.0.0.2"});
  start({{"backend_hostname0", "'rw.test'"}});
  expect_reads_on(*weir_, pod(2));
  EXPECT_EQ(node_list(*weir_),
            fmt::format("0={} 1={}", address(cluster_->port(0), "rw.test"), pod(2)));
  expect_write();
}

} // namespace
} // namespace weir::test

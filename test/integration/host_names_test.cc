// Nodes and peers whose host names have several addresses, or change them.
#include <gtest/gtest.h>

#include <fstream>
#include <optional>
#include <string>

#include "test/support/network.h"
#include "test/support/private_names.h"
#include "test/support/raw_client.h"
#include "test/support/shown.h"

namespace weir::test {
namespace {

const char* const kServerAddress = "SELECT host(inet_server_addr())";

class HostNamesTest : public testing::Test {
protected:
  void SetUp() override {
    if (const std::string why = Network::why_not(); !why.empty()) GTEST_SKIP() << why;
    names_.emplace();
    cluster_.emplace();
  }
  void primary_listens_on(const std::string& addresses) {
    const std::string data = cluster_->socket_folder() + "/n0";
    std::ofstream(data + "/pg_hba.conf", std::ios::app) << "host all all all trust\n";
    std::ofstream(data + "/postgresql.conf", std::ios::app)
        << "listen_addresses = '" << addresses << "'\n";
    cluster_->stop(0);
    cluster_->launch(0);
    expect_soon("the primary", [&] {
      return Connection("host=" + cluster_->socket_folder() +
                        " user=app port=" + std::to_string(cluster_->port(0)))
          .ok();
    });
  }
  // The first refused check makes a node down, and a standby is promoted at once.
  void start(Settings settings = {}) {
    settings.insert({{"backend_hostname0", "'db0.test'"},
                     {"dns_max_ttl", "1"},
                     {"pool_mode", "transaction"},
                     {"load_balance_mode", "off"},
                     {"num_init_children", "1"},
                     {"health_check_max_retries", "0"},
                     {"auto_promote", "on"},
                     {"synchronous_mode", "off"},
                     {"promote_delay", "0"},
                     {"recovery_user", "'postgres'"}});
    weir_.emplace(*cluster_, settings, Pgweir::Unstarted{});
    weir_->launch();
    ASSERT_TRUE(weir_->wait_ready());
    ASSERT_TRUE(expect_logged("node 0 is the primary"));
  }
  bool expect_logged(const std::string& text) {
    return expect_soon(text, [&] { return weir_->logged(text); });
  }
  static void expect_address(Connection& client, const std::string& address) {
    expect_soon("queries go to " + address,
                [&] { return client.exec(kServerAddress).value() == address; });
  }
  void expect_no_failover() {
    EXPECT_EQ(shown(*weir_, 0, "role"), "primary");
    for (const int node : {1, 2})
      EXPECT_EQ(Connection(cluster_->conninfo(node)).value("SELECT pg_is_in_recovery()"), "t");
  }

  std::optional<PrivateNames> names_;
  std::optional<Cluster> cluster_;
  std::optional<Pgweir> weir_;
};

TEST_F(HostNamesTest, a_switch_between_listed_addresses_keeps_sessions) {
  primary_listens_on("127.0.0.1, 127.0.0.2, 127.0.0.3");
  PrivateNames::drop_connects("127.0.0.5");
  names_->set_hosts("127.0.0.4 db0.test\n127.0.0.5 db0.test\n127.0.0.2 db0.test\n"
                    "127.0.0.3 db0.test\n");
  start({{"connect_timeout", "1000"}});
  Connection pinned(weir_->conninfo());
  pinned.must("CREATE TEMP TABLE mine (i int)");
  Connection writer(weir_->conninfo());
  writer.must("BEGIN; INSERT INTO written (v) VALUES ('across the switch')");
  EXPECT_EQ(writer.value(kServerAddress), "127.0.0.2");

  PrivateNames::refuse_connects("127.0.0.2");
  Connection other(weir_->conninfo());
  expect_address(other, "127.0.0.3");
  EXPECT_TRUE(
      weir_->logged("127.0.0.2 of host name \"db0.test\" does not respond; using 127.0.0.3"));
  EXPECT_EQ(writer.exec("COMMIT").tag, "COMMIT");
  EXPECT_EQ(pinned.value("SELECT count(*) FROM mine"), "0");
  EXPECT_EQ(pinned.value(kServerAddress), "127.0.0.2");

  names_->set_hosts("127.0.0.3 db0.test\n");
  expect_soon("the connection to the lost address ends",
              [&] { return !pinned.exec("SELECT count(*) FROM mine").ok(); });
  EXPECT_FALSE(weir_->logged(") is down"));
  expect_no_failover();
}

TEST_F(HostNamesTest, connections_follow_a_name_that_moves) {
  primary_listens_on("127.0.0.1, 127.0.0.2, 127.0.0.3");
  names_->set_dns({"127.0.0.2"});
  start();
  Connection writer(weir_->conninfo());
  writer.must("BEGIN; INSERT INTO written (v) VALUES ('across the move')");
  Connection client(weir_->conninfo());

  names_->set_dns({});
  expect_logged("could not resolve host name \"db0.test\"");
  EXPECT_EQ(client.value(kServerAddress), "127.0.0.2");
  EXPECT_FALSE(weir_->logged("there is no primary"));

  names_->set_dns({"127.0.0.3"});
  expect_address(client, "127.0.0.3");
  EXPECT_TRUE(weir_->logged("\"db0.test\" no longer has address 127.0.0.2; using 127.0.0.3"));
  EXPECT_EQ(writer.value(kServerAddress), "127.0.0.2");
  EXPECT_EQ(writer.exec("COMMIT").tag, "COMMIT");
  EXPECT_EQ(writer.value(kServerAddress), "127.0.0.3");

  // A wrong record must not replace the primary, which is still running.
  names_->set_dns({"127.0.0.4"});
  expect_logged("node 0 has never responded at its current address");
  names_->set_dns({"127.0.0.2"});
  expect_address(client, "127.0.0.2");
  expect_no_failover();
}

TEST_F(HostNamesTest, a_query_to_an_address_that_is_gone_fails) {
  primary_listens_on("127.0.0.1, 127.0.0.2, 127.0.0.3");
  names_->set_hosts("127.0.0.2 db0.test\n");
  start({{"auto_promote", "off"}});
  Connection writer(weir_->conninfo());
  writer.must("BEGIN; INSERT INTO written (v) VALUES ('stranded')");
  PrivateNames::drop_packets("127.0.0.2");
  ASSERT_EQ(PQsendQuery(writer.raw(), "INSERT INTO written (v) VALUES ('stranded')"), 1);
  names_->set_hosts("127.0.0.3 db0.test\n");
  ASSERT_TRUE(expect_soon("an answer", [&] {
    return PQconsumeInput(writer.raw()) == 0 || PQisBusy(writer.raw()) == 0;
  }));
  EXPECT_EQ(to_answer(ResultPtr(PQgetResult(writer.raw())).get()).sqlstate, "08006");
}

TEST_F(HostNamesTest, a_new_first_address_changes_nothing_and_all_must_fail) {
  names_->set_hosts("127.0.0.1 db0.test\n");
  start({{"backend_hostname1", "'db1.test'"}});
  // Node 1 shows when the hosts file has been read again.
  names_->set_hosts("::1 db0.test\n127.0.0.1 db0.test\n127.0.0.1 db1.test\n");
  expect_logged("node 1 (db1.test:" + std::to_string(cluster_->port(1)) + ") is up");
  EXPECT_EQ(Connection(weir_->conninfo()).value(kServerAddress), "127.0.0.1");
  expect_no_failover();

  cluster_->kill_hard(0);
  expect_soon("a failover", [&] {
    return weir_->logged("node 1 is the primary") || weir_->logged("node 2 is the primary");
  });
}

TEST_F(HostNamesTest, localhost_has_both_loopback_addresses) {
  primary_listens_on("::1");
  start({{"backend_hostname0", "'localhost'"},
         {"backend_hostname1", "'localhost'"},
         {"listen_addresses", "'::1'"},
         {"peer_id", "1"}});
  expect_logged("node 1 (localhost:" + std::to_string(cluster_->port(1)) + ") is up");
  RawClient client(weir_->socket_path());
  client.login();

  Pgweir peer(*cluster_, {{"peer_id", "2"}}, Pgweir::Unstarted{});
  std::ofstream(peer.config_file(), std::ios::app)
      << "[peers]\n1 = host=localhost port=" << weir_->port() << '\n';
  peer.launch();
  ASSERT_TRUE(peer.wait_ready());
  client.send(msg::query("SELECT pg_sleep(20)"));
  Connection other(weir_->socket_conninfo());
  expect_soon("the query runs", [&] {
    return other.value("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") == "1";
  });
  RawClient(peer.port()).send(msg::cancel_request(client.backend_pid, client.backend_secret));
  EXPECT_EQ(outline(client.read_to_ready()), "T E:57014 Z:I");
}

} // namespace
} // namespace weir::test

// connect_on_demand: a proxy has server connections only while its clients use the server.
#include <gtest/gtest.h>

#include <list>

#include "test/support/etcd_server.h"
#include "test/support/http_port.h"
#include "test/support/load.h"
#include "test/support/pgweir.h"

namespace weir::test {
namespace {

constexpr const char* kWrite = "SELECT txid_current() > 0";

class OnDemandTest : public testing::Test {
protected:
  Settings sidecar(Settings settings, int server = 0) const {
    settings.insert({{"connect_on_demand", "on"},
                     {"num_init_children", "1"},
                     {"admin_users", "'postgres'"},
                     {"backend_port0", std::to_string(cluster_.port(server))}});
    for (const std::string name : {"backend_hostname", "backend_port", "backend_weight"})
      settings.insert({{name + "1", ""}, {name + "2", ""}});
    return settings;
  }
  void expect_no_connection(int server = 0) const {
    Connection own(cluster_.conninfo(server, "postgres", "postgres"));
    expect_soon("no connection", [&] {
      return own.value("SELECT count(*) FROM pg_stat_activity "
                       "WHERE backend_type = 'client backend'") == "1";
    });
  }
  static Answer console(const Pgweir& weir, const std::string& command) {
    return Connection(weir.conninfo("postgres", "pgweir")).exec(command);
  }

  Cluster cluster_;
};

TEST_F(OnDemandTest, an_idle_client_costs_no_connection_and_no_login) {
  const HttpPort http;
  const Pgweir weir(cluster_,
                    sidecar({{"http_port", http.number()}, {"health_check_period", "1"}}));
  expect_no_connection();
  Connection client(weir.conninfo());
  client.must("SET work_mem = '7MB'");
  EXPECT_EQ(client.value(kWrite), "t");
  expect_no_connection();

  const auto checks = [&] { return console(weir, "SHOW POOL_HEALTH_CHECK_STATS").rows; };
  const auto before = checks();
  EXPECT_FALSE(wait_until([&] { return checks() != before; }, std::chrono::seconds(3)));
  EXPECT_TRUE(http.ready());
  EXPECT_EQ(console(weir, "SHOW WARNINGS").rows, std::vector<Row>());

  client.must("BEGIN; SELECT txid_current()");
  EXPECT_EQ(client.value("SELECT current_setting('work_mem')"), "7MB");
  expect_soon("checks resume", [&] { return checks() != before; });
  client.must("COMMIT");
  expect_no_connection();
}

TEST_F(OnDemandTest, auth_query_is_not_tested_while_idle) {
  const HttpPort http;
  const Pgweir weir(cluster_, sidecar({{"http_port", http.number()},
                                       {"auth_type", "scram-sha-256"},
                                       {"auth_user", "'postgres'"},
                                       {"auth_dbname", "'postgres'"}}));
  Connection own(cluster_.conninfo(0, "postgres", "postgres"));
  const auto runs_lookup = [&] {
    return own.value("SELECT count(*) FROM pg_stat_activity WHERE pid <> pg_backend_pid() "
                     "AND usename = 'postgres' AND application_name = 'pgweir service'") != "0";
  };
  expect_soon("the test at the start", runs_lookup);
  expect_soon("its connection closes", [&] { return !runs_lookup(); });
  EXPECT_FALSE(wait_until(runs_lookup, std::chrono::seconds(5)));
  EXPECT_TRUE(http.ready());
}

TEST_F(OnDemandTest, a_client_waits_for_a_server_that_stopped_during_the_pause) {
  const Pgweir weir(cluster_, sidecar({}));
  Connection client(weir.conninfo());
  client.must(kWrite);
  expect_no_connection();
  cluster_.stop(0);
  ASSERT_EQ(PQsendQuery(client.raw(), kWrite), 1);
  expect_soon("the outage is known", [&] { return weir.logged(") is down"); });
  cluster_.start(0);
  EXPECT_EQ(to_answer(ResultPtr(PQgetResult(client.raw())).get()).value(), "t");
  expect_no_connection();
}

TEST_F(OnDemandTest, a_standby_is_watched_until_it_is_promoted) {
  Pgweir weir(cluster_, sidecar({}, 1), Pgweir::Unstarted{});
  weir.launch();
  ASSERT_TRUE(weir.wait_ready());
  expect_soon("it is up", [&] { return weir.logged(") is up"); });
  cluster_.kill_hard(0);
  cluster_.promote(1);
  expect_soon("the promotion is seen", [&] { return weir.logged("node 0 is the primary"); });
  EXPECT_EQ(Connection(weir.conninfo()).value(kWrite), "t");
  expect_no_connection(1);
}

TEST_F(OnDemandTest, a_shared_budget_moves_to_the_busy_proxies) {
  EtcdServer etcd;
  etcd.start();
  std::list<Pgweir> proxies;
  for (int i = 0; i < 3; ++i) {
    proxies.emplace_back(cluster_, sidecar({{"connection_budget", "4"},
                                            {"budget_coordination", "etcd"},
                                            {"wd_etcd_endpoints", "'" + etcd.url() + "'"}}));
  }
  expect_no_connection();
  Sampler sampler(cluster_);
  Load first;
  first.add(proxies.front().conninfo(), 6);
  expect_soon("the whole budget", [&] { return sampler.most_of_database() >= 4; });
  Load second;
  second.add(proxies.back().conninfo(), 6);
  first.stop(); // its proxy is the leader
  expect_soon("the second is served", [&] { return second.all_served(20); });
  second.stop();
  sampler.stop();
  EXPECT_EQ(first.errors() + second.errors(), "");
  EXPECT_EQ(sampler.most_of_database(), 4);
  expect_no_connection();
  for (const Pgweir& weir : proxies) {
    EXPECT_EQ(console(weir, "SHOW BUDGET").rows.at(0).back(), "idle");
    EXPECT_EQ(console(weir, "SHOW WARNINGS").rows, std::vector<Row>());
  }
  EXPECT_EQ(Connection(proxies.front().conninfo()).value(kWrite), "t");
}

} // namespace
} // namespace weir::test

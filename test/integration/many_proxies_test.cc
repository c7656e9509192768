// Many proxies in front of one small server.
#include <gtest/gtest.h>

#include <list>

#include "test/support/etcd_server.h"
#include "test/support/load.h"
#include "test/support/pgweir.h"

namespace weir::test {
namespace {

class ManyProxiesTest : public testing::Test {
protected:
  ManyProxiesTest() {
    // A standby needs at least the primary's value, so the primary goes first.
    for (int node = 0; node < kNodes; ++node) {
      cluster_.wait_replayed();
      Connection(cluster_.conninfo(node, "postgres"))
          .must("ALTER SYSTEM SET max_connections = 100");
      cluster_.stop(node);
      cluster_.start(node);
    }
  }
  Pgweir& add_proxy(Settings settings) {
    settings.insert({{"num_init_children", "1"}, {"log_per_node_statement", "off"}});
    return proxies_.emplace_back(cluster_, settings);
  }

  Cluster cluster_;
  EtcdServer etcd_;
  std::list<Pgweir> proxies_;
};

TEST_F(ManyProxiesTest, ten_busy_proxies_have_half_of_the_server_and_another_can_join) {
  etcd_.start();
  const Settings shared{{"budget_coordination", "etcd"},
                        {"wd_etcd_endpoints", "'" + etcd_.url() + "'"}};
  for (int i = 0; i < 10; ++i) add_proxy(shared);
  Connection server(cluster_.conninfo(0, "postgres", "postgres"));
  Load load;
  load.statement = "BEGIN; SELECT txid_current(), pg_sleep(0.2); COMMIT";
  for (const Pgweir& weir : proxies_) load.add(weir.conninfo(), 8);
  expect_soon("50 transactions at once", [&] {
    return server.value("SELECT count(*) >= 50 FROM pg_stat_activity "
                        "WHERE wait_event = 'PgSleep'") == "t";
  });
  Connection(add_proxy(shared).conninfo()).must("SELECT txid_current()");
  expect_soon("all served", [&] { return load.all_served(2); });
  load.stop();
  EXPECT_EQ(load.errors(), "");
}

TEST_F(ManyProxiesTest, doctor_warns_of_independent_proxies_that_could_fill_the_server) {
  Pgweir& first = add_proxy({{"default_pool_size", "30"}});
  const auto doctor = [&] {
    return run({.argv = {first.binary(), "-f", first.config_file(), "doctor"}}).out;
  };
  add_proxy({});
  EXPECT_EQ(doctor().find("independent proxies"), std::string::npos);
  add_proxy({});
  const std::string report = doctor();
  for (const char* text : {"node 0: 3 independent proxies are connected. With this file they could "
                           "open 117 connections, and the server has 97 slots",
                           "set connection_budget = 23 or less on each"})
    EXPECT_NE(report.find(text), std::string::npos) << report;
  first.set("connection_budget", "23");
  EXPECT_EQ(doctor().find("independent proxies"), std::string::npos);
}

} // namespace
} // namespace weir::test

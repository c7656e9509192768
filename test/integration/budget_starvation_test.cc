// No live proxy of a shared budget is left without connections, and /readyz fails if one is.
#include <gtest/gtest.h>

#include <csignal>
#include <list>

#include "test/support/etcd_server.h"
#include "test/support/http_port.h"
#include "test/support/load.h"
#include "test/support/pgweir.h"

namespace weir::test {
namespace {

class BudgetStarvationTest : public testing::Test {
protected:
  static constexpr int kBudget = 4;

  struct Member : Pgweir {
    Member(const Cluster& cluster, const EtcdServer& etcd)
        : Pgweir(cluster,
                 {{"pool_mode", "transaction"},
                  {"connection_budget", std::to_string(kBudget)},
                  {"budget_coordination", "etcd"},
                  {"wd_etcd_endpoints", "'" + etcd.url() + "'"},
                  {"num_init_children", "1"},
                  {"load_balance_mode", "off"},
                  {"log_per_node_statement", "off"},
                  {"query_wait_timeout", "20"},
                  {"include", "'tenants.conf'"}},
                 Unstarted{}) {
      write_file(folder() + "/tenants.conf",
                 "[tenants]\nweb = user=app guarantee=2\nbatch = user=weir_trust limit=2\n");
      set("http_port", http.number());
      start();
    }
    void expect_metric(const std::string& line) const {
      expect_soon(line, [&] { return http.replies("/metrics", "\npgweir_" + line + "\n"); });
    }
    void expect_grant(int slots) const {
      expect_metric("budget_granted_connections{node=\"0\"} " + std::to_string(slots));
    }
    bool serves(const std::string& user) const {
      return Connection(conninfo(user)).exec("SELECT 1").value() == "1";
    }
    void signal_all(int number) const {
      for (const pid_t each : processes()) ::kill(each, number);
    }
    HttpPort http;
  };

  static void add_load(Load& load, const Member& member) {
    load.statement = "BEGIN; SELECT pg_sleep(0.05); COMMIT";
    load.add(member.conninfo(), kBudget + 2);
  }

  Cluster& cluster = Cluster::shared();
  EtcdServer etcd;
};

TEST_F(BudgetStarvationTest, an_idle_proxy_serves_when_the_busy_one_freezes) {
  etcd.start();
  const Member busy(cluster, etcd);
  const Member idle(cluster, etcd);
  idle.expect_grant(kBudget / 2);
  Load load;
  add_load(load, busy);
  busy.expect_metric("tenant_demand_connections{tenant=\"web\",node=\"0\"} 6");
  busy.expect_grant(kBudget - 1);
  idle.expect_grant(1);
  busy.signal_all(SIGSTOP);
  EXPECT_TRUE(idle.serves("app"));
  EXPECT_TRUE(idle.http.ready());
  busy.signal_all(SIGCONT);
}

TEST_F(BudgetStarvationTest, without_etcd_an_unused_tenant_is_served_and_free_slots_are_claimed) {
  etcd.start();
  Member first(cluster, etcd);
  const Member second(cluster, etcd);
  first.expect_grant(kBudget / 2);
  second.expect_grant(kBudget / 2);
  etcd.kill();
  second.expect_metric("budget_disconnected 1");
  EXPECT_TRUE(second.serves("weir_trust"));
  first.stop();
  Load load;
  add_load(load, second);
  second.expect_grant(kBudget);
}

TEST_F(BudgetStarvationTest, proxies_that_start_without_etcd_share_the_budget) {
  const Member first(cluster, etcd);
  Sampler sampler(cluster);
  Load load;
  add_load(load, first);
  first.expect_grant(kBudget);
  const Member second(cluster, etcd);
  second.http.expect_ready();
  EXPECT_TRUE(second.serves("weir_trust"));
  load.stop();
  EXPECT_EQ(load.errors(), "");
  EXPECT_EQ(sampler.most_of_database(), kBudget);
}

TEST_F(BudgetStarvationTest, a_proxy_is_not_ready_while_another_holds_the_whole_budget) {
  etcd.start();
  const Member first(cluster, etcd);
  std::list<Connection> holders;
  for (int i = 0; i < kBudget; ++i)
    holders.emplace_back(first.conninfo()).must("BEGIN; SELECT txid_current()");
  const Member second(cluster, etcd);
  second.expect_metric("budget_disconnected 0");
  EXPECT_FALSE(Connection(second.conninfo() + " connect_timeout=4").ok());
  second.http.expect_not_ready("no part of the connection budget: the other proxies have 4 of");
  EXPECT_TRUE(second.logged("this proxy has no share of its connection budget: the other"));
  EXPECT_TRUE(first.http.ready());
  holders.clear();
  second.http.expect_ready();
  EXPECT_TRUE(second.serves("app"));
}

} // namespace
} // namespace weir::test

// The connection budget, with tenants on one proxy and with several proxies that share it.
#include <gtest/gtest.h>

#include <csignal>
#include <cstdlib>
#include <list>
#include <random>

#include "test/support/etcd_server.h"
#include "test/support/load.h"
#include "test/support/pgweir.h"
#include "test/support/pooled_backends.h"
#include "test/support/upgrade_command.h"

namespace weir::test {
namespace {

Settings budget_settings(int budget, const Settings& more = {}) {
  Settings settings{{"pool_mode", "transaction"},  {"connection_budget", std::to_string(budget)},
                    {"admin_users", "'postgres'"}, {"log_per_node_statement", "off"},
                    {"load_balance_mode", "off"},  {"include", "'tenants.conf'"}};
  for (const auto& [name, value] : more) settings[name] = value;
  return settings;
}

struct Proxy : Pgweir {
  Proxy(const Cluster& cluster, const Settings& settings, const std::string& tenants)
      : Pgweir(cluster, settings, Unstarted{}) {
    write_file(folder() + "/tenants.conf", "[tenants]\n" + tenants);
    start();
  }
  Answer admin(const std::string& command) const {
    return Connection(conninfo("postgres", "pgweir")).exec(command);
  }
  std::string coordination() const { return admin("SHOW BUDGET").rows.at(0).back().value_or(""); }
  void signal_all(int number) const {
    for (const pid_t each : processes()) ::kill(each, number);
  }
};

class BudgetTest : public testing::Test {
protected:
  static constexpr const char* kTenants =
      "web = user=app guarantee=3\nbatch = user=weir_trust guarantee=1 limit=8";

  static void add(Load& load, const Pgweir& weir, const std::string& user, int clients) {
    load.statement = "BEGIN; SELECT pg_sleep(0.03); COMMIT";
    load.add(weir.conninfo(user), clients);
  }
  std::string connections(const std::string& user) {
    return server.value("SELECT count(*) FROM pg_stat_activity WHERE " + kIsNoService +
                        " AND usename = '" + user + "'");
  }
  void expect_split(int web, int batch) {
    expect_soon("web " + std::to_string(web) + ", batch " + std::to_string(batch), [&] {
      return connections("app") == std::to_string(web) &&
             connections("weir_trust") == std::to_string(batch);
    });
  }

  Cluster& cluster = Cluster::shared();
  Connection server{cluster.conninfo(0, "postgres", "postgres")};
};

TEST_F(BudgetTest, a_guarantee_is_lent_and_comes_back_without_an_error) {
  const Proxy weir(cluster, budget_settings(10), kTenants);
  Sampler sampler(cluster);
  Load batch;
  add(batch, weir, "weir_trust", 20);
  expect_split(0, 8);
  Load web;
  add(web, weir, "app", 20);
  expect_split(6, 4);
  EXPECT_TRUE(weir.admin("SET TENANT web = 'guarantee=9'").ok());
  expect_split(9, 1);
  expect_soon("shown", [&] {
    return weir.admin("SHOW TENANTS").rows.back() ==
           Row{"web", "0", "9", std::nullopt, "1", "20", "9", "9"};
  });
  EXPECT_FALSE(weir.admin("SET TENANT batch = 'guarantee=9'").ok());
  web.stop();
  expect_soon("lent again", [&] { return connections("weir_trust") == "8"; });
  batch.stop();
  EXPECT_EQ(web.errors() + batch.errors(), "");
  EXPECT_EQ(sampler.most_of_database(), 10);
  EXPECT_EQ(sampler.most_of("weir_trust", "app"), 8);
}

TEST_F(BudgetTest, more_tenants_than_slots_are_all_served_and_guarantees_are_scaled) {
  const Proxy weir(cluster, budget_settings(2), "absent = user=nobody guarantee=5");
  Load load;
  for (const char* user : {"app", "weir_trust"}) {
    for (const char* database : {"app", "app2", "bench"})
      load.add(weir.conninfo(user, database), 1);
  }
  expect_soon("all served", [&] { return load.all_served(10); });
  EXPECT_TRUE(weir.logged("the guarantees add up to 5"));
}

TEST_F(BudgetTest, the_automatic_budget_leaves_room_for_other_clients) {
  const Proxy weir(cluster, budget_settings(0, {{"connection_budget", "auto"}}), kTenants);
  const auto budget = [&] {
    return std::stoi(weir.admin("SHOW BUDGET").rows.at(0).at(1).value_or("0"));
  };
  expect_soon("known", [&] { return budget() > 0; });
  const int before = budget();
  std::list<Connection> others;
  for (int i = 0; i < 30; ++i) others.emplace_back(cluster.conninfo(0));
  expect_soon("smaller", [&] { return budget() <= before - 30; });
}

TEST_F(BudgetTest, role_limits_follow_the_grants_and_are_restored) {
  server.must("DROP ROLE IF EXISTS \"o'dd\"; CREATE ROLE \"o'dd\" LOGIN CONNECTION LIMIT 77");
  Proxy weir(cluster,
             budget_settings(10, {{"budget_enforce_roles", "on"}, {"recovery_user", "'postgres'"}}),
             "odd = user='o''dd' limit=4");
  const auto limit_becomes = [&](const std::string& limit) {
    expect_soon("limit " + limit, [&] {
      return server.value("SELECT rolconnlimit FROM pg_roles WHERE rolname = 'o''dd'") == limit;
    });
  };
  limit_becomes("1");
  Load load;
  add(load, weir, "'o\\'dd'", 6);
  limit_becomes("4");
  expect_soon("all served", [&] { return load.all_served(3); });
  load.stop();
  EXPECT_EQ(load.errors(), "");
  weir.stop();
  weir.set("budget_enforce_roles", "off");
  weir.start();
  limit_becomes("77");
  server.must("DROP ROLE \"o'dd\"");
}

TEST(BudgetFailoverTest, reads_that_wait_for_a_standby_go_on_when_it_is_promoted) {
  Cluster cluster;
  const Proxy weir(cluster,
                   budget_settings(1, {{"load_balance_mode", "on"},
                                       {"backend_weight2", "0"},
                                       {"standby_wait_timeout", "8s"},
                                       {"log_per_node_statement", "on"}}),
                   "web = user=app");
  Connection holder(weir.conninfo());
  Connection reader(weir.conninfo());
  holder.must("BEGIN READ ONLY; SELECT 1");
  ASSERT_TRUE(weir.logged("DB node id: 1"));
  ASSERT_EQ(PQsendQuery(reader.raw(), "SELECT 2"), 1);
  const auto sent = std::chrono::steady_clock::now();
  cluster.kill_hard(0);
  cluster.promote(1);
  expect_soon("the wait for a standby is over", [&] {
    return weir.logged("node 1 is the primary") &&
           std::chrono::steady_clock::now() - sent > std::chrono::seconds(9);
  });
  holder.exec("ROLLBACK");
  EXPECT_EQ(to_answer(ResultPtr(PQgetResult(reader.raw())).get()).value(), "2");
}

class SharedBudgetTest : public BudgetTest {
protected:
  SharedBudgetTest() { etcd.start(); }

  std::unique_ptr<Proxy> join(int budget) const {
    return std::make_unique<Proxy>(
        cluster,
        budget_settings(budget, {{"budget_coordination", "etcd"},
                                 {"wd_etcd_endpoints", "'" + etcd.url() + "'"},
                                 {"num_init_children", "1"},
                                 {"max_service_connections", "2"}}),
        kTenants);
  }

  EtcdServer etcd;
};

TEST_F(SharedBudgetTest, tenants_on_different_proxies_share_and_outlive_etcd) {
  const auto first = join(10);
  const auto second = join(10);
  Sampler sampler(cluster);
  Load batch;
  Load web;
  add(batch, *first, "weir_trust", 16);
  expect_split(0, 8);
  add(web, *second, "app", 16);
  expect_split(6, 4);
  EXPECT_TRUE((first->coordination() == "leader" ? second : first)
                  ->admin("SET TENANT web = 'guarantee=7'")
                  .ok());
  expect_split(8, 2);

  etcd.kill();
  expect_soon("disconnected", [&] { return second->coordination() == "disconnected"; });
  ::kill(second->processes_named("budget").at(0), SIGKILL);
  expect_soon("replaced", [&] { return second->logged("; restarting it"); });
  EXPECT_TRUE(second->admin("RECONNECT").ok());
  EXPECT_TRUE(second->admin("WAIT_CLOSE").ok());
  expect_split(8, 2);

  etcd.start();
  web.stop();
  expect_soon("lent again", [&] { return connections("weir_trust") == "8"; });
  batch.stop();
  EXPECT_EQ(web.errors() + batch.errors(), "");
  EXPECT_EQ(sampler.most_of_database(), 10);
}

TEST_F(SharedBudgetTest, an_upgrade_keeps_a_proxys_slots_even_without_etcd) {
  const auto first = join(10);
  const auto second = join(10);
  Sampler sampler(cluster);
  Load batch;
  Load web;
  add(batch, *first, "weir_trust", 16);
  add(web, *second, "app", 16);
  expect_split(6, 4);
  expect_upgrade(*first);
  expect_split(6, 4);
  etcd.kill();
  expect_upgrade(*second);
  expect_split(6, 4);
  web.stop();
  batch.stop();
  EXPECT_EQ(web.errors() + batch.errors(), "");
  EXPECT_EQ(sampler.most_of_database(), 10);
}

TEST_F(SharedBudgetTest, unreadable_values_are_logged_and_stop_nothing) {
  const auto weir = join(10);
  Connection(weir->conninfo()).must("SELECT 1");
  for (const char* key : {"report/x", "grant/x", "leader"}) {
    SpawnOptions put;
    put.argv = {
        "/usr/bin/etcdctl", "--endpoints", etcd.url(), "put", std::string("/pgweir-budget/") + key,
        "nonsense"};
    ASSERT_EQ(run(put).code, 0);
  }
  expect_soon("logged", [&] { return weir->logged("in etcd is unreadable"); });
  Load load;
  add(load, *weir, "weir_trust", 12);
  expect_soon("the limit", [&] { return connections("weir_trust") == "8"; });
}

TEST_F(SharedBudgetTest, a_query_of_a_dead_proxy_keeps_its_slot_until_it_ends) {
  const auto dying = join(3);
  const auto survivor = join(3);
  Sampler sampler(cluster);
  Connection client(dying->conninfo());
  ASSERT_EQ(PQsendQuery(client.raw(), "SELECT pg_sleep(60) FOR UPDATE"), 1);
  const std::string sleeper = "FROM pg_stat_activity WHERE query LIKE 'SELECT pg_sleep(60)%'";
  expect_soon("it runs", [&] { return server.value("SELECT count(*) " + sleeper) == "1"; });
  Load load;
  add(load, *survivor, "weir_trust", 6);
  expect_split(1, 2);
  dying->signal_all(SIGKILL);
  const auto killed = std::chrono::steady_clock::now();
  expect_soon("its claim and its report have expired", [&] {
    return survivor->coordination() == "leader" &&
           std::chrono::steady_clock::now() - killed > std::chrono::seconds(5);
  });
  server.must("SELECT pg_terminate_backend(pid) " + sleeper);
  expect_split(0, 3);
  EXPECT_EQ(sampler.most_of_database(), 3);
}

class BudgetDrillTest : public SharedBudgetTest {
protected:
  struct Member {
    std::unique_ptr<Proxy> weir;
    std::unique_ptr<Load> load;
  };
  enum class Fault { Kill, Freeze, Stop };

  void start(Member& member) const {
    member = {join(6), std::make_unique<Load>()};
    member.load->may_break = true;
    add(*member.load, *member.weir, "app", 2);
  }
  static void expect_progress(const Member& member) {
    expect_soon("progress", [&, before = member.load->done(0, 2)] {
      return member.load->done(0, 2) > before + 2;
    });
  }
  void hurt(Member& victim, Fault fault, const std::vector<Member>& members) const {
    expect_progress(victim);
    if (fault == Fault::Stop) victim.weir->stop();
    victim.weir->signal_all(fault == Fault::Freeze ? SIGSTOP : SIGKILL);
    if (fault != Fault::Freeze) victim.load.reset();
    for (const Member& other : members) {
      if (&other != &victim) expect_progress(other);
    }
    fault == Fault::Freeze ? victim.weir->signal_all(SIGCONT) : start(victim);
  }
};

// WEIR_DRILL_SECONDS makes it a long run.
TEST_F(BudgetDrillTest, eight_proxies_that_fail_never_exceed_a_budget_of_six) {
  std::vector<Member> members(8);
  Sampler sampler(cluster);
  for (Member& member : members) start(member);
  expect_soon("the whole budget in use", [&] { return sampler.most_of_database() >= 6; });
  const char* seconds = std::getenv("WEIR_DRILL_SECONDS");
  const auto end = std::chrono::steady_clock::now() +
                   std::chrono::seconds(std::stoi(seconds != nullptr ? seconds : "0"));
  std::mt19937 random(23); // NOLINT(cert-msc32-c,cert-msc51-cpp)
  int faults = 0;
  for (; !HasFailure() && (faults < 3 || std::chrono::steady_clock::now() < end); ++faults) {
    const auto leader = std::ranges::find(
        members, "leader", [](const Member& one) { return one.weir->coordination(); });
    Member& victim =
        faults % 2 == 0 && leader != members.end() ? *leader : members[random() % members.size()];
    hurt(victim, static_cast<Fault>(faults % 3), members);
  }
  sampler.stop();
  EXPECT_EQ(sampler.most_of_database(), 6);
  std::printf("%d faults, %d samples\n", faults, sampler.samples());
}

TEST_F(BudgetTest, watchdog_members_with_tenants_use_their_own_etcd) {
  int port = reserve_port();
  for (int next = reserve_port(); next != port + 1; next = reserve_port()) port = next;
  Pgweir weir(cluster,
              budget_settings(3, {{"include", ""},
                                  {"use_watchdog", "on"},
                                  {"hostname0", "'127.0.0.1'"},
                                  {"wd_port0", std::to_string(port)},
                                  {"wd_authkey", "'a secret'"}}),
              Pgweir::Unstarted{});
  write_file(weir.folder() + "/pgpool_node_id", "0");
  weir.start();
  Load load;
  add(load, weir, "app", 6);
  expect_split(3, 0);
  EXPECT_TRUE(weir.logged("budget: this proxy is the leader"));
}

} // namespace
} // namespace weir::test

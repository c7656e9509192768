// The status page in a real browser.
#include <fmt/format.h>
#include <regex>

#include "test/support/etcd_server.h"
#include "test/support/monitoring_fixture.h"
#include "test/support/paths.h"
#include "test/support/scoped_folder.h"

namespace weir::test {
namespace {

class StatusPageTest : public MonitoringFixture {
protected:
  std::string page(const Pgweir& weir) const {
    return shell("chromium --headless --disable-gpu --disable-quic --no-first-run --disable-sync "
                 "--disable-background-networking --disable-component-update --no-proxy-server "
                 "--virtual-time-budget=900 --dump-dom --user-data-dir=" +
                 weir.folder() + "/browser" + (::geteuid() == 0 ? " --no-sandbox" : "") +
                 " http://127.0.0.1:" + std::to_string(port()))
        .out;
  }
  // The text of a part of the page, with | between its elements.
  std::string part(const Pgweir& weir, const std::string& id) const {
    const std::string all = page(weir);
    const std::size_t begin = all.find('>', all.find("id=\"" + id + '"')) + 1;
    const std::string html = all.substr(begin, all.find("</section>", begin) - begin);
    return std::regex_replace(html, std::regex("(<[^>]*>)+"), "|");
  }
  void expect_part(const Pgweir& weir, const std::string& id, const std::string& text) const {
    std::string last;
    EXPECT_TRUE(wait_until([&] { return has(last = part(weir, id), text); }))
        << text << ": " << last;
  }
};

TEST_F(StatusPageTest, the_page_follows_a_failover) {
  Cluster cluster;
  Connection(cluster.conninfo(0, "postgres")).must(R"(CREATE DATABASE "<b>x")");
  Pgweir weir(cluster, with({{"auto_promote", "on"},
                             {"synchronous_mode", "off"},
                             {"recovery_user", "'postgres'"},
                             {"backend_promote_priority2", "0"}}));
  Connection client(weir.conninfo("app", "<b>x"));
  client.must(R"(SELECT 'a secret', pg_sleep(0.2) FROM (SELECT) AS "<i>y" FOR UPDATE)");
  expect_metric(R"(pool_clients{database="<b>x",user="app"} 1)");
  expect_soon("the advice", [&] { return has(get("/api/v1/status"), R"("fix")"); });
  expect_soon("health", [&] { return has(get("/api/v1/status"), R"("health":"ok")"); });
  const std::string before = page(weir);
  EXPECT_TRUE(has(before, "Node 0: primary") && has(before, "&lt;b&gt;x")) << before;
  EXPECT_TRUE(has(before, R"(id="health" class="ok")")) << before;
  EXPECT_TRUE(has(before, R"(<article class="advice">)") && has(before, ">pgweir console"));
  EXPECT_FALSE(has(before, "pg_sleep") || has(before, "&lt;i&gt;y"));
  EXPECT_LT(before.find(">up for "), before.find(R"(<article class="advice">)"));
  EXPECT_FALSE(has(before, ">Granted here<")) << "no budget or tenant is configured";
  EXPECT_FALSE(has(before, "undefined<") || has(before, "NaN")) << before;
  weir.set("http_statement_text", "on");
  weir.reload();
  EXPECT_TRUE(has(get("/readyz"), " 200 "));

  cluster.kill_hard(0);
  expect_metric("primary_changes_total 1");
  expect_soon("the event", [&] { return has(get("/api/v1/status"), "node 1 is the primary"); });
  cluster.start(0);
  expect_metric(R"(node_second_primary{node="0"} 1)");
  const std::string after = page(weir);
  EXPECT_TRUE(has(after, R"(id="health" class="critical")") &&
              has(after, "Node 0 accepts writes, but is not the primary"));
  EXPECT_TRUE(has(after, "&lt;i&gt;y") && !has(after, "a secret")) << after;
  EXPECT_TRUE(has(after, "Node 1: primary") && has(after, "Node 0: former primary")) << after;
  EXPECT_TRUE(has(after, ">fenced for "));

  cluster.kill_hard(0);
  cluster.kill_hard(1);
  cluster.kill_hard(2);
  expect_soon("not ready", [&] { return has(get("/readyz"), " 503 "); });
  EXPECT_TRUE(has(get("/healthz"), " 200 "));
}

TEST_F(StatusPageTest, an_open_page_fits_a_phone_and_shows_nothing_that_has_ceased_to_hold) {
  Cluster cluster;
  const std::string long_name(63, 'w');
  Connection(cluster.conninfo(0, "postgres")).must("CREATE ROLE " + long_name + " LOGIN");
  cluster.wait_replayed();
  Pgweir weir(cluster, with());
  Connection client(weir.conninfo(long_name));
  client.must("SELECT 1");
  const ScopedFolder folder("browser");
  SpawnOptions how =
      folder.command({"/usr/bin/python3", source_dir() + "/test/browser/open_page.py",
                      "http://127.0.0.1:" + std::to_string(port()), folder.path()});
  how.as_server_user = false;
  how.output = folder.path("lines");
  ChildProcess browser(how);
  const auto expect_line = [&](const std::string& pattern) {
    std::string lines;
    const auto is_there = [&] {
      lines = read_file(how.output);
      return std::regex_search(lines, std::regex(pattern));
    };
    EXPECT_TRUE(wait_until(is_there)) << pattern << '\n' << lines;
  };
  expect_line(R"(width 320, selected, \[1 client · automatic failover .*)" + long_name);
  cluster.kill_hard(2);
  expect_line("Node 2: not in use down");
  weir.stop();
  expect_line(R"(\[\], .*pgweir does not answer)");
  browser.signal(SIGTERM);
  EXPECT_EQ(browser.wait(), 0);
}

TEST_F(StatusPageTest, the_budget_the_tenants_and_the_cache) {
  const Cluster cluster;
  EtcdServer etcd;
  etcd.start();
  Pgweir weir(cluster,
              with({{"connection_budget", "12"},
                    {"budget_coordination", "etcd"},
                    {"wd_etcd_endpoints", "'" + etcd.url() + "'"},
                    {"memory_cache_enabled", "on"},
                    {"include", "'tenants.conf'"}}),
              Pgweir::Unstarted{});
  write_file(weir.folder() + "/tenants.conf", "[tenants]\nweb = user=app guarantee=2\n");
  weir.start();
  Connection client(weir.conninfo());
  expect_soon("a hit", [&] {
    client.must("SELECT count(*) FROM plain");
    return has(get("/metrics"), "\npgweir_query_cache_hits_total 1\n");
  });
  expect_part(weir, "budgets", "|Demand here|0|12|1|");
  expect_part(weir, "tenants", "|web|0|");
  expect_part(weir, "cache", "%|1|");
}

TEST_F(StatusPageTest, the_watchdog_members) {
  const Cluster cluster;
  Settings settings = with({{"use_watchdog", "on"}});
  for (const std::string id : {"0", "1", "2"}) {
    settings["hostname" + id] = "'127.0.0.1'";
    settings["wd_port" + id] = std::to_string(port_pair());
  }
  Pgweir first(cluster, settings, Pgweir::Unstarted{});
  settings["http_port"] = "0";
  Pgweir second(cluster, settings, Pgweir::Unstarted{});
  first.add_file("pgpool_node_id", "0\n");
  second.add_file("pgpool_node_id", "1\n");
  first.launch();
  second.launch();
  ASSERT_TRUE(first.wait_ready() && second.wait_ready());
  for (const char* state : {"|LEADER|", "|STANDBY|", "|2|127.0.0.1|"})
    expect_part(first, "members", state);
  EXPECT_TRUE(has(page(first), "See member_absent in /usr/share/doc/pgweir/"));
}

TEST_F(StatusPageTest, patroni_and_a_standby_that_it_has_drained) {
  const Cluster cluster;
  const ScopedFolder api("api");
  const std::string api_port = std::to_string(reserve_port());
  api.write("api.py", read_file(source_dir() + "/test/support/patroni_api.py"));
  api.write("reply", fmt::format(R"({{"pause": true, "members": [
      {{"name": "<a>", "role": "leader", "state": "running", "host": "127.0.0.1", "port": {}}},
      {{"name": "b", "role": "replica", "state": "streaming", "host": "127.0.0.1", "port": {},
        "tags": {{"noloadbalance": true}}}}]}})",
                                 cluster.port(0), cluster.port(1)));
  SpawnOptions how = api.command({"/usr/bin/python3", "api.py", api_port});
  how.output = api.path("log");
  const ChildProcess server(how);
  const Pgweir weir(cluster, with({{"patroni_urls", "'127.0.0.1:" + api_port + "'"}}));
  expect_part(weir, "patroni", "|&lt;a&gt;|leader|running|0|b|replica|streaming|1|noloadbalance|");
  expect_part(weir, "nodes", "|Node 1: standby|up, not in use|");
  expect_part(weir, "nodes", "|Streaming. Lag: ");
  EXPECT_TRUE(has(page(weir), "failover by Patroni, paused<"));
}

} // namespace
} // namespace weir::test

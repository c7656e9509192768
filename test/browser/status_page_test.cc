// The status page in a real browser.
#include "test/support/monitoring_fixture.h"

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

} // namespace
} // namespace weir::test

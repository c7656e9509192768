// The HTTP server, with Prometheus's checker and a real browser.
#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <array>
#include <fstream>

#include "common/base/unique_fd.h"
#include "test/support/pgweir.h"

namespace weir::test {
namespace {

bool has(const std::string& text, const std::string& part) {
  return text.find(part) != text.npos;
}

class MonitoringTest : public testing::Test {
protected:
  Settings with(Settings more = {}) const {
    more["http_port"] = std::to_string(port_);
    return more;
  }
  UniqueFd open(const std::string& request) const {
    UniqueFd fd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const sockaddr_in address{
        AF_INET, htons(static_cast<std::uint16_t>(port_)), {htonl(INADDR_LOOPBACK)}, {}};
    EXPECT_EQ(::connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
    ::send(fd.get(), request.data(), request.size(), MSG_NOSIGNAL);
    return fd;
  }
  static std::string reply(const UniqueFd& fd) {
    std::string text;
    std::array<char, 4096> part{};
    for (ssize_t size = 0; (size = ::read(fd.get(), part.data(), part.size())) > 0;)
      text.append(part.data(), static_cast<std::size_t>(size));
    return text;
  }
  std::string get(const std::string& path) const {
    return reply(open("GET " + path + " HTTP/1.1\r\nHost: x\r\n\r\n"));
  }
  void expect_metric(const std::string& line) const {
    expect_soon(line, [&] { return has(get("/metrics"), "\npgweir_" + line + "\n"); });
  }
  static Output shell(const std::string& line) {
    SpawnOptions options;
    options.argv = {"/bin/sh", "-c", line};
    options.as_server_user = false;
    return run(options);
  }
  std::string page(const Pgweir& weir) const {
    return shell("chromium --headless --disable-gpu --disable-quic --no-first-run --disable-sync "
                 "--disable-background-networking --disable-component-update --no-proxy-server "
                 "--virtual-time-budget=900 --dump-dom --user-data-dir=" +
                 weir.folder() + "/browser" + (::geteuid() == 0 ? " --no-sandbox" : "") +
                 " http://127.0.0.1:" + std::to_string(port_))
        .out;
  }

private:
  int port_ = reserve_port();
};

TEST_F(MonitoringTest, metrics_show_pools_and_pass_promtool) {
  Pgweir weir(Cluster::shared(), with({{"pool_mode", "transaction"}, {"default_pool_size", "1"}}));
  Connection holder(weir.conninfo());
  Connection waiter(weir.conninfo());
  holder.must("BEGIN");
  holder.must("SELECT txid_current()");
  ASSERT_EQ(PQsendQuery(waiter.raw(), "SELECT txid_current()"), 1);
  expect_metric(R"(pool_waiting_clients{database="app",user="app"} 1)");
  expect_metric(R"(pool_active_connections{database="app",user="app"} 1)");
  holder.must("COMMIT");
  expect_metric(R"(pool_waiting_clients{database="app",user="app"} 0)");
  expect_metric(R"(pool_clients{database="app",user="app"} 2)");
  expect_metric(R"(node_primary{node="0"} 1)");
  const std::string text = get("/metrics");
  EXPECT_FALSE(has(text, R"(wait_duration_seconds_count{database="app"} 0)"));
  std::ofstream(weir.folder() + "/metrics") << text.substr(text.find("\r\n\r\n") + 4);
  const Output checked = shell("promtool check metrics < " + weir.folder() + "/metrics");
  EXPECT_EQ(checked.code, 0) << checked.out;
}

TEST_F(MonitoringTest, bad_requests_disturb_no_other) {
  Pgweir weir(Cluster::shared(), with());
  EXPECT_TRUE(has(get("/other"), " 404 "));
  EXPECT_TRUE(has(reply(open("POST / HTTP/1.1\r\n\r\n")), "HTTP/1.1 501 "));
  EXPECT_FALSE(has(get("/healthz?" + std::string(20000, 'x')), " 200 "));
  std::vector<UniqueFd> slow(100);
  for (UniqueFd& fd : slow) fd = open("GET /healthz HTTP/1.1\r\n");
  EXPECT_TRUE(has(get("/healthz"), " 200 "));
  EXPECT_EQ(Connection(weir.conninfo()).value("SELECT 1"), "1");
  EXPECT_FALSE(has(reply(slow.back()), " 200 ")); // the read ends when pgweir closes it
}

TEST_F(MonitoringTest, the_page_follows_a_failover) {
  Cluster cluster;
  Connection(cluster.conninfo(0, "postgres")).must(R"(CREATE DATABASE "<b>x")");
  Pgweir weir(cluster, with({{"auto_promote", "on"},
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
  EXPECT_FALSE(has(before, "undefined<") || has(before, "NaN")) << before;
  weir.set("http_statement_text", "on");
  weir.reload();
  EXPECT_TRUE(has(get("/readyz"), " 200 "));

  cluster.kill_hard(0);
  expect_metric("primary_changes_total 1");
  expect_soon("the event", [&] { return has(get("/status.json"), "node 1 is the primary"); });
  cluster.start(0);
  expect_metric(R"(node_second_primary{node="0"} 1)");
  const std::string after = page(weir);
  EXPECT_TRUE(has(after, R"(id="health" class="critical")") &&
              has(after, "Node 0 accepts writes, but is not the primary"));
  EXPECT_TRUE(has(after, "&lt;i&gt;y") && !has(after, "a secret")) << after;
  EXPECT_TRUE(has(after, "Node 1: primary") && has(after, "Node 0: former primary")) << after;

  cluster.kill_hard(0);
  cluster.kill_hard(1);
  cluster.kill_hard(2);
  expect_soon("not ready", [&] { return has(get("/readyz"), " 503 "); });
  EXPECT_TRUE(has(get("/healthz"), " 200 "));
}

} // namespace
} // namespace weir::test

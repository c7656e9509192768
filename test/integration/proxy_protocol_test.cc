// Clients behind a load balancer that sends the PROXY protocol.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <sstream>

#include "test/support/ini_fixture.h"
#include "test/support/raw_client.h"
#include "test/support/tls_files.h"

namespace weir::test {
namespace {

std::string header_for(const std::string& client) {
  return "PROXY TCP4 " + client + " 127.0.0.1 1234 5432\r\n";
}

std::string app_startup() {
  return msg::startup({{"user", "app"}, {"database", "app"}});
}

// Only the clients 192.0.2.1 and 127.0.0.9 may log in over TCP.
struct ProxyProtocolTest : testing::Test {
  void start(Settings settings = {}) {
    settings.insert({{"proxy_protocol_networks", "'10.0.0.0/8, 127.0.0.1'"},
                     {"enable_pool_hba", "on"},
                     {"admin_users", "postgres"},
                     {"log_connections", "on"}});
    weir.emplace(Cluster::shared(), settings, Pgweir::Unstarted{});
    weir->add_file("pool_hba.conf", "local all all trust\nhost all all 192.0.2.1/32 trust\n"
                                    "host all all 127.0.0.9/32 trust\n");
    weir->start();
  }

  // The error's message and detail, or "" after a login.
  std::string refusal_of(const std::string& bytes) {
    RawClient client(weir->port());
    const std::vector<Message> reply = client.ask(bytes);
    if (reply.empty()) return "closed without a reply";
    return reply.back().tag == 'Z' ? "" : reply.back().field('M') + reply.back().field('D');
  }

  bool console_shows(const std::string& text) {
    Connection console(weir->socket_conninfo("postgres", "pgweir"));
    return contains(console.exec("SHOW CLIENTS").text(), text);
  }

  std::size_t log_lines_with(const std::string& text) const {
    std::istringstream log(weir->log());
    std::size_t count = 0;
    for (std::string line; std::getline(log, line);) count += contains(line, text) ? 1U : 0U;
    return count;
  }

  std::optional<Pgweir> weir;
};

TEST_F(ProxyProtocolTest, rules_log_and_console_see_the_client) {
  start();
  RawClient client(weir->port());
  const std::string header = header_for("192.0.2.1");
  client.send(header.substr(0, 9));
  EXPECT_TRUE(client.silent(std::chrono::milliseconds(20)));
  EXPECT_EQ(client.ask(header.substr(9) + app_startup()).back().tag, 'Z');
  EXPECT_TRUE(console_shows("192.0.2.1"));
  EXPECT_TRUE(weir->logged("connection received: host=192.0.2.1 port=1234"));

  EXPECT_TRUE(contains(refusal_of(header_for("192.0.2.2") + app_startup()), "host \"192.0.2.2\""));
  EXPECT_TRUE(contains(refusal_of("PROXY UNKNOWN\r\n" + app_startup()), "host \"127.0.0.1\""));
  EXPECT_EQ(refusal_of(header_for("10.0.0.1") + header + app_startup()),
            "unexpected PROXY protocol header from 10.0.0.1");
}

TEST_F(ProxyProtocolTest, the_largest_header_may_precede_a_request_for_tls) {
  const TlsFiles tls;
  start(tls.for_clients());
  using namespace std::string_literals;
  std::string header = "\r\n\r\n\0\r\nQUIT\n\x21\x11\xff\xff\xc0\x00\x02\x01"s;
  header.resize(16 + 65535);
  RawClient client(weir->port());
  client.send(header + msg::ssl_request());
  EXPECT_EQ(client.read_byte(), 'S');
}

TEST_F(ProxyProtocolTest, a_bad_header_closes_its_connection_with_one_log_line) {
  start({{"log_pooler_errors", "off"}});
  RawClient(weir->port()).disconnect(); // a port check
  EXPECT_TRUE(contains(refusal_of(app_startup()), "is missing"));
  EXPECT_TRUE(contains(refusal_of("PROXY TCP4 x\r\n" + app_startup()), "invalid address"));
  EXPECT_EQ(refusal_of(header_for("192.0.2.1") + app_startup()), "");
  EXPECT_EQ(log_lines_with("PROXY protocol header from 127.0.0.1"), 2U) << weir->log();
}

TEST_F(ProxyProtocolTest, a_slow_header_is_not_awaited) {
  start({{"authentication_timeout", "0"}});
  RawClient client(weir->port());
  client.send("PROXY TCP4 ");
  EXPECT_TRUE(client.wait_closed());
  EXPECT_EQ(log_lines_with("was not complete after 5 s"), 1U) << weir->log();
}

TEST_F(ProxyProtocolTest, cancel_requests_work_with_and_without_a_header) {
  start();
  RawClient client(weir->port());
  client.send(header_for("192.0.2.1"));
  client.login();
  Connection primary(Cluster::shared().conninfo(0, "postgres"));
  for (const std::string& header : {header_for("192.0.2.1"), std::string()}) {
    client.send(msg::query("/*pgweir: primary*/ SELECT pg_sleep(60) AS proxied"));
    expect_soon("the statement", [&] {
      return primary.value("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep' "
                           "AND query LIKE '%AS proxied'") == "1";
    });
    RawClient(weir->port())
        .send(header + msg::cancel_request(client.backend_pid, client.backend_secret));
    EXPECT_TRUE(contains(outline(client.read_to_ready()), "E:57014"));
  }
}

TEST_F(ProxyProtocolTest, other_addresses_may_not_send_a_header) {
  start();
  weir->set("proxy_protocol_networks", "'::ffff:10.0.0.0/90'");
  weir->reload(1);
  weir->set("proxy_protocol_networks", "'10.0.0.0/33'");
  weir->reload(1);
  EXPECT_EQ(refusal_of(header_for("192.0.2.1") + app_startup()), "");
  weir->set("proxy_protocol_networks", "'10.0.0.0/8'");
  weir->reload();
  EXPECT_EQ(refusal_of(header_for("192.0.2.1") + app_startup()),
            "unexpected PROXY protocol header from 127.0.0.1");
  EXPECT_TRUE(contains(refusal_of(app_startup()), "host \"127.0.0.1\""));
}

// A second frontend relays from 127.0.0.9, which gives libpq's clients an address of their own.
constexpr std::string_view kHaproxyConfig = R"(defaults
  mode tcp
  timeout connect 30s
  timeout client 30s
  timeout server 30s
listen outer
  bind 127.0.0.1:{0}
  server inner 127.0.0.1:{1} source 127.0.0.9
listen inner
  bind 127.0.0.1:{1}
  server pgweir 127.0.0.1:{2} check inter 50ms {3}
)";

TEST_F(ProxyProtocolTest, behind_haproxy) {
  const TlsFiles tls;
  start(tls.for_clients());
  for (const std::string version : {"send-proxy", "send-proxy-v2"}) {
    const int outer = reserve_port();
    weir->add_file("haproxy.cfg",
                   fmt::format(kHaproxyConfig, outer, reserve_port(), weir->port(), version));
    SpawnOptions options;
    options.argv = {"/usr/sbin/haproxy", "-f", weir->folder() + "/haproxy.cfg"};
    const ChildProcess haproxy(options);
    const std::string conninfo =
        fmt::format("{} port={}{}", weir->conninfo(), outer, tls.verifying());
    ASSERT_TRUE(expect_soon("a login", [&] { return Connection(conninfo).ok(); })) << weir->log();
    Connection client(conninfo);
    EXPECT_TRUE(weir->reaches_standby(client, "SELECT count(*) FROM plain")) << version;
    EXPECT_TRUE(console_shows("127.0.0.9")) << version;
  }
  EXPECT_EQ(log_lines_with("PROXY protocol"), 0U) << weir->log();
}

} // namespace
} // namespace weir::test

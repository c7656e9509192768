// Failed logins, certificate expiry and the problems that the status page lists.
#include <gtest/gtest.h>

#include <cmath>
#include <ctime>

#include "test/support/http_port.h"
#include "test/support/json_query.h"
#include "test/support/raw_client.h"
#include "test/support/tls_files.h"

namespace weir::test {
namespace {

class HealthMetricsTest : public testing::Test {
protected:
  std::string status(const std::string& path) {
    return json.joined(http.get("/api/v1/status"), path);
  }
  void expect_status(const std::string& path, const std::string& expected) {
    std::string found;
    wait_until([&] { return (found = status(path)) == expected; });
    EXPECT_EQ(found, expected) << path;
  }
  // -1 if the series is missing.
  double metric(const std::string& series) const {
    const std::string text = http.get("/metrics");
    const std::size_t at = text.find("\npgweir_" + series);
    return at == text.npos ? -1 : std::stod(text.substr(text.find(' ', at)));
  }
  long days_left(const std::string& kind) const {
    const double end = metric("certificate_expiry_timestamp_seconds{kind=\"" + kind + '"');
    return std::lround((end - static_cast<double>(std::time(nullptr))) / 86400);
  }
  static std::string doctor(const Pgweir& weir) {
    SpawnOptions options;
    options.argv = {weir.binary(), "-f", weir.config_file(), "doctor"};
    return run(options).out;
  }
  static Connection console(const Pgweir& weir) {
    return Connection(weir.conninfo("postgres", "pgweir"));
  }

  Cluster& cluster = Cluster::shared();
  JsonQuery json{cluster};
  HttpPort http;
};

TEST_F(HealthMetricsTest, each_refused_login_is_counted_by_its_cause) {
  Pgweir weir(
      cluster,
      {{"http_port", http.number()}, {"admin_users", "postgres"}, {"max_client_conn", "20"}},
      Pgweir::Unstarted{});
  weir.add_file("pool_passwd", "weir_scram:scram secret\n");
  weir.start();
  RawClient(weir.port()).disconnect();
  EXPECT_FALSE(Connection(weir.conninfo("weir_scram")).ok()); // leaves when asked for a password
  EXPECT_TRUE(Connection(weir.conninfo("weir_scram") + " password='scram secret'").ok());
  EXPECT_FALSE(Connection(weir.conninfo("weir_scram") + " password=wrong").ok());
  EXPECT_FALSE(Connection(weir.conninfo("weir_reject")).ok());
  EXPECT_FALSE(Connection(weir.conninfo("app", "missing")).ok());
  console(weir).must("DISABLE app2");
  EXPECT_FALSE(Connection(weir.conninfo("app", "app2")).ok());
  EXPECT_FALSE(Connection(weir.conninfo() + " options='-c work_mem=x'").ok());
  std::vector<Connection> clients;
  while (clients.size() < 30 && clients.emplace_back(weir.conninfo()).ok()) {
  }

  expect_status("$.login_failures",
                R"({"tls": 0, "limit": 1, "other": 1, "timeout": 0, "database": 2, )"
                R"("unavailable": 0, "authentication": 2})");
  EXPECT_EQ(metric(R"(login_failures_total{cause="authentication"})"), 2);
  expect_status("$.problems.code", "not_ready database_disabled client_limit");
}

TEST_F(HealthMetricsTest, a_login_that_times_out_is_counted_but_a_silent_connection_is_not) {
  Pgweir weir(cluster, {{"http_port", http.number()}, {"authentication_timeout", "1"}},
              Pgweir::Unstarted{});
  weir.add_file("pool_passwd", "weir_scram:scram secret\n");
  weir.start();
  RawClient silent(weir.port());
  RawClient slow(weir.port());
  slow.send(msg::startup({{"user", "weir_scram"}, {"database", "app"}}));
  EXPECT_TRUE(silent.wait_closed() && slow.wait_closed());
  expect_status("$.login_failures.timeout", "1");
}

TEST_F(HealthMetricsTest, a_chain_expires_with_its_first_certificate_and_follows_a_reload) {
  TlsFiles files;
  const Identity lasting = files.ca.issue("localhost", "DNS:localhost", 90);
  const auto lasting_for = [&](long days) { return files.ca.issue("other", "", days).certificate; };
  files.install("proxy", {lasting.certificate + lasting_for(5), lasting.key});
  files.write("bundle.crt", lasting_for(-1) + lasting_for(400) + lasting_for(200));
  Pgweir weir(cluster, files.for_clients({{"http_port", http.number()},
                                          {"client_tls_ca_file", files.quoted("bundle.crt")}}));
  expect_status("$.problems.code", "certificate");
  EXPECT_EQ(days_left("client_tls"), 5);
  EXPECT_EQ(days_left("client_ca"), 200);
  EXPECT_NE(doctor(weir).find("proxy.crt\" expires in 5 days"), std::string::npos);

  EXPECT_FALSE(Connection(weir.conninfo() + " sslmode=disable").ok());
  EXPECT_FALSE(Connection(weir.conninfo() + " sslmode=require" + files.presenting(lasting)).ok());
  expect_status("$.login_failures.tls", "2");

  files.install("proxy", lasting);
  EXPECT_EQ(days_left("client_tls"), 5) << "the old certificate is still in use";
  weir.reload();
  expect_status("$.health", "ok");
  EXPECT_EQ(days_left("client_tls"), 90);
  EXPECT_EQ(doctor(weir).find("expire"), std::string::npos);

  files.write("bundle.crt", lasting_for(-1));
  weir.reload();
  expect_status("$.health", "critical");
  EXPECT_NE(doctor(weir).find("bundle.crt\" has expired"), std::string::npos);
}

TEST_F(HealthMetricsTest, latency_and_errors_are_shown_by_node_and_a_pause_needs_attention) {
  Pgweir weir(cluster, {{"http_port", http.number()}, {"admin_users", "postgres"}});
  expect_status("$.health", "ok");
  EXPECT_EQ(metric("build_info{version=\"" + status("$.version") + "\"}"), 1);
  {
    Connection client(weir.conninfo());
    client.must("/*NO LOAD BALANCE*/ SELECT pg_sleep(0.06)");
    EXPECT_FALSE(client.exec("/*NO LOAD BALANCE*/ SELECT 1 / 0").ok());
  }
  expect_status("$.nodes.error_ratio", "0.5 null null");
  EXPECT_GE(std::stod(status("$.nodes[0].latency_mean_seconds")), 0.03);
  EXPECT_GE(std::stod(status("$.nodes[0].latency_p99_seconds")), 0.06);
  EXPECT_EQ(metric(R"(node_latency_seconds_count{node="0"})"), 2);

  console(weir).must("PAUSE app");
  expect_status("$.problems.code", "failover_paused paused");
  EXPECT_EQ(metric(R"(problems{level="warning"})"), 2);
  console(weir).must("RESUME app");
  expect_status(R"($.problems.code ? (@ == "paused"))", "");
}

} // namespace
} // namespace weir::test

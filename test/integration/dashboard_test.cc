// The Grafana dashboard and the alert rules, against the metrics of a real pgweir.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "test/support/http_port.h"
#include "test/support/json_query.h"
#include "test/support/paths.h"
#include "test/support/tls_files.h"

namespace weir::test {
namespace {

std::string substituted(std::string text, const std::string& variable, const std::string& value) {
  for (std::size_t at = 0; (at = text.find(variable, at)) != text.npos; at += value.size())
    text.replace(at, variable.size(), value);
  return text;
}

class DashboardTest : public testing::Test {
protected:
  DashboardTest() {
    primary.must("SELECT pg_create_physical_replication_slot('dashboard', true)");
    weir.start();
  }
  void TearDown() override { primary.must("SELECT pg_drop_replication_slot('dashboard')"); }

  ChildProcess start_prometheus() const {
    weir.add_file("prometheus.yml",
                  fmt::format("global: {{scrape_interval: 250ms}}\n"
                              "scrape_configs: [{{job_name: pgweir, static_configs: "
                              "[{{targets: ['127.0.0.1:{}']}}]}}]\n",
                              http.number()));
    SpawnOptions options;
    options.argv = {"/usr/bin/prometheus", "--config.file=prometheus.yml",
                    "--storage.tsdb.path=tsdb", "--scrape.discovery-reload-interval=100ms",
                    "--web.listen-address=127.0.0.1:" + prometheus.number()};
    options.folder = weir.folder();
    options.output = weir.folder() + "/prometheus.log";
    return ChildProcess(options);
  }

  // Whether the query returns a number other than NaN.
  bool has_data(const std::string& query) {
    std::string path = "/api/v1/query?query=";
    for (const char c : query) path += fmt::format("%{:02x}", static_cast<unsigned char>(c));
    const std::string reply = prometheus.get(path);
    EXPECT_EQ(json.joined(reply, "$.error"), "") << query;
    return !json.all(reply, R"($.data.result.value[1] ? (@ != "NaN"))").empty();
  }

  void make_traffic() const {
    Connection client(weir.conninfo() + " sslmode=require");
    client.must("SELECT 1");
    client.must("CREATE TEMP TABLE pinning (a int)");
    EXPECT_FALSE(client.exec("SELECT 1 / 0").ok());
    EXPECT_FALSE(Connection(weir.conninfo() + " sslmode=disable").ok());
  }

  Cluster& cluster = Cluster::shared();
  Connection primary{cluster.conninfo(0, "postgres")};
  JsonQuery json{cluster};
  HttpPort http;
  HttpPort prometheus;
  TlsFiles files;
  Pgweir weir{
      cluster,
      files.for_clients(
          {{"http_port", http.number()}, {"pool_mode", "transaction"}, {"sr_check_period", "1"}}),
      Pgweir::Unstarted{}};
  std::string dashboard = read_file(source_dir() + "/etc/grafana-dashboard.json");
};

TEST_F(DashboardTest, every_metric_of_the_dashboard_and_the_alerts_exists_and_is_documented) {
  const std::string metrics = http.get("/metrics");
  const std::vector<std::string> used =
      json.select(R"(SELECT DISTINCT regexp_replace(m[1], '_(bucket|sum|count)$', '') )"
                  R"(FROM regexp_matches($1, 'pgweir_\w+', 'g') m)",
                  dashboard + read_file(source_dir() + "/etc/alerts.yml"));
  EXPECT_GT(used.size(), 25U);
  for (const std::string& name : used) {
    if (name.starts_with("pgweir_watchdog_")) continue; // only with use_watchdog
    EXPECT_NE(metrics.find("# TYPE " + name + ' '), metrics.npos) << name;
  }
  const std::string manual = read_file(source_dir() + "/doc/reference/metrics.md");
  for (const std::string& name :
       json.select(R"(SELECT m[1] FROM regexp_matches($1, 'TYPE pgweir_(\w+)', 'g') m)", metrics))
    EXPECT_NE(manual.find('`' + name + '`'), manual.npos) << name;
}

TEST_F(DashboardTest, every_query_returns_data_from_prometheus) {
  const ChildProcess server = start_prometheus();
  ASSERT_TRUE(expect_soon("Prometheus", [&] { return prometheus.replies("/-/ready", " 200 "); }));
  const std::string instance = "127.0.0.1:" + http.number();
  // Grafana reads the values of $instance from this series.
  EXPECT_EQ(json.joined(dashboard, R"($.templating.list ? (@.name == "instance").query)"),
            "label_values(pgweir_ready, instance)");
  ASSERT_TRUE(expect_soon("the first scrape",
                          [&] { return has_data("pgweir_ready{instance=\"" + instance + "\"}"); }));

  std::vector<std::string> queries = json.all(dashboard, "$.panels.targets.expr");
  EXPECT_GT(queries.size(), 20U);
  for (std::string& query : queries)
    query = substituted(substituted(query, "$instance", instance), "$__rate_interval", "1m");
  wait_until([&] {
    make_traffic();
    std::erase_if(queries, [&](const std::string& query) { return has_data(query); });
    return queries.empty() || HasFailure();
  });
  EXPECT_EQ(queries, std::vector<std::string>{}) << "these queries return no data";
}

} // namespace
} // namespace weir::test

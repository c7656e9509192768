// SHOW EVENTS and the metrics name the true cause of each closed connection, retry and pin, and a
// warm pool has none.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "test/support/http_port.h"
#include "test/support/meddler.h"
#include "test/support/pgweir.h"
#include "test/support/provoked_events.h"
#include "test/support/raw_client.h"

namespace weir::test {
namespace {

class EventsTest : public testing::Test {
protected:
  void start(Settings settings = {}) {
    settings.insert({{"pool_mode", "transaction"},
                     {"num_init_children", "1"},
                     {"load_balance_mode", "off"},
                     {"admin_users", "'app'"},
                     {"http_port", http.number()}});
    weir.emplace(cluster, settings);
    client.emplace(weir->conninfo());
  }

  std::string total(const std::string& event, const std::string& cause) {
    Connection console(weir->conninfo("app", "pgweir"));
    for (const Row& row : console.exec("SHOW EVENTS").rows) {
      if (row[0] == event && row[1] == cause) return *row[2];
    }
    return "no such row " + console.error();
  }

  void expect_one(const std::string& event, const std::string& cause) {
    expect_soon(event + " " + cause, [&] { return total(event, cause) == "1"; });
  }

  std::string server_pid() {
    return client->value("SELECT pid FROM pg_stat_get_activity(pg_backend_pid())");
  }

  Cluster& cluster = Cluster::shared();
  HttpPort http;
  std::optional<Meddler> meddler;
  std::optional<Pgweir> weir;
  std::optional<Connection> client;
};

TEST_F(EventsTest, results_of_any_size_keep_their_connection) {
  start();
  const std::string pid = server_pid();
  for (int rows = 50; rows <= 10'000; rows += rows / 8) {
    client->must(fmt::format("SELECT g, md5(g::text) FROM generate_series(1, {}) g", rows));
    ASSERT_TRUE(client->exec_params("SELECT repeat('x', $1)", {std::to_string(rows * 50)}).ok());
  }
  EXPECT_EQ(server_pid(), pid);
}

TEST_F(EventsTest, a_long_prepared_statement_does_not_keep_its_connection) {
  start({{"default_pool_size", "1"}, {"query_wait_timeout", "5"}});
  std::array<RawClient, 2> clients = {RawClient(weir->port()), RawClient(weir->port())};
  for (std::size_t i = 0; i < clients.size(); ++i) {
    std::string sql = fmt::format("SELECT 'client {}' FROM plain WHERE id IN (1", i);
    while (sql.size() < 200'000) sql += ", 1";
    clients[i].login();
    clients[i].ask(msg::parse("s", sql + ")") + msg::sync());
  }
  for (std::size_t turn = 0; turn < 6; ++turn) {
    const std::size_t i = turn % clients.size();
    const auto reply = clients[i].ask(msg::bind("", "s") + msg::execute("") + msg::sync());
    EXPECT_EQ(outline(reply), fmt::format("2 D:client {} C:SELECT 1 Z:I", i));
    EXPECT_EQ(client->exec("EXECUTE s").sqlstate, "26000");
  }
  EXPECT_EQ(total("pinned", "prepared"), "0");
}

TEST_F(EventsTest, a_terminated_connection) {
  start();
  Connection(cluster.conninfo(0)).must("SELECT pg_terminate_backend(" + server_pid() + ")");
  expect_one("closed", "server_closed");
  EXPECT_NE(http.get("/metrics")
                .find("pgweir_server_connections_closed_total{cause=\"server_closed\"} 1\n"),
            std::string::npos);
}

TEST_F(EventsTest, a_message_that_answers_no_request) {
  meddler.emplace(cluster.port(0));
  start({{"backend_port0", std::to_string(meddler->port())},
         {"log_format", "pgbouncer"},
         {"log_disconnections", "on"}});
  meddler->add_behind("marked reply", msg::tagged('C', msg::cstring("SELECT 1")),
                      std::chrono::milliseconds(50));
  client->must("SELECT 'marked reply'");
  expect_one("closed", "unexpected_data");
  EXPECT_TRUE(weir->logged("closing because: unexpected data from server"));
}

TEST_F(EventsTest, a_client_that_leaves_during_its_statement) {
  start();
  RawClient raw(weir->port());
  raw.login();
  raw.send(msg::query("SELECT pg_sleep(60)"));
  Connection primary(cluster.conninfo(0));
  expect_soon("the statement", [&] {
    return primary.value("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") ==
           "1";
  });
  raw.disconnect();
  expect_one("closed", "client_ended");
}

TEST_F(EventsTest, a_read_that_a_standby_refuses) {
  start({{"load_balance_mode", "on"}});
  ASSERT_TRUE(weir->reaches_standby(*client, "SELECT 1"));
  EXPECT_EQ(client->exec("SELECT no_such_column").sqlstate, "42703");
  expect_one("retried", "standby_refused");
  EXPECT_NE(http.get("/metrics").find("pgweir_retries_total{cause=\"standby_refused\"} 1\n"),
            std::string::npos);
}

TEST_F(EventsTest, state_that_no_reset_removes) {
  start();
  client->must("SELECT setseed(0.5)");
  expect_one("pinned", "unseen");
  client.reset();
  expect_one("closed", "unknown_state");
}

TEST(ProvokedEvents, only_those_of_the_table_pass) {
  const std::string table = "@outage\tclosed.server_closed  # a server stops\n"
                            "*\topened\n"
                            "A.*\t@outage\n"
                            "A.pins\tpinned.listen\n"
                            "C.*\tclosed.server_closed<=1 pinned.listen<=1\n";
  const std::string log = "LOG: events since the start: opened=3 closed.server_closed=2\n"
                          "{\"message\":\"events since the start: pinned.listen=1\"}\n";
  using List = std::vector<std::string>;
  EXPECT_EQ(undeclared_events(log, table, "A.pins"), List{});
  EXPECT_EQ(undeclared_events(log, table, "A.other"), List{"pinned.listen=1"});
  EXPECT_EQ(undeclared_events(log, table, "C.few"), List{"closed.server_closed=2"});
  EXPECT_EQ(undeclared_events(log, table, "B.pins"),
            (List{"closed.server_closed=2", "pinned.listen=1"}));
}

TEST_F(EventsTest, the_fixture_finds_the_counts_in_the_log) {
  start();
  client->must("SELECT 1");
  weir->stop();
  EXPECT_EQ(undeclared_events(weir->log(), "*\topened closed.service", "A.b"),
            std::vector<std::string>{"closed.shutdown=1"});
}

} // namespace
} // namespace weir::test

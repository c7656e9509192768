// Several host= entries behind the one address of a PgBouncer.
#include <gtest/gtest.h>

#include "test/support/bouncer.h"
#include "test/support/meddler.h"
#include "test/support/node_fixture.h"

namespace weir::test {
namespace {

constexpr const char* kPortOfWrite =
    "INSERT INTO written(v) VALUES ('counted') RETURNING current_setting('port')";

class SharedAddressTest : public NodeFixture {
protected:
  void start_behind(const std::string& port) {
    Settings settings = with_host_entry(cluster_, {{"address_check_period", "1"}});
    settings[kAnyDatabase] = "host=127.0.0.1 port=" + port;
    start(settings);
  }
  std::string port(int node) const { return std::to_string(cluster_.port(node)); }
  static std::size_t occurrences(const std::string& text, const std::string& part) {
    std::size_t count = 0;
    for (std::size_t at = 0; (at = text.find(part, at)) != std::string::npos; ++at) ++count;
    return count;
  }
  std::size_t identity_queries(int node) const {
    return occurrences(cluster_.log(node), "pg_control_system()");
  }
};

TEST_F(SharedAddressTest, a_restored_copy_does_not_lock_out_its_original) {
  cluster_.promote(1); // it has the same system identifier, and a later timeline
  for (const int node : {0, 1}) configure(node, "log_statement", "all");
  const Bouncer pooler("production = host=127.0.0.1 dbname=app port=" + port(0) +
                       "\nstaging = host=127.0.0.1 dbname=app port=" + port(1));
  start_behind(pooler.port());
  Connection open(weir_->conninfo("app", "production"));
  open.must("BEGIN");
  ASSERT_EQ(open.value(kPortOfWrite), port(0));
  Connection staging(weir_->conninfo("app", "staging"));
  ASSERT_EQ(staging.value(kPortOfWrite), port(1));

  for (const int node : {0, 1}) {
    const std::size_t before = identity_queries(node);
    expect_soon("two checks of each entry", [&] { return identity_queries(node) >= before + 2; });
  }
  EXPECT_EQ(Connection(weir_->conninfo("app", "production")).value(kPortOfWrite), port(0));
  open.must("COMMIT");
  EXPECT_EQ(staging.value(kPortOfWrite), port(1));
  EXPECT_FALSE(weir_->logged("now leads to another server"));
  weir_.reset();
}

TEST_F(SharedAddressTest, databases_of_one_server_share_a_check_and_all_follow_a_move) {
  constexpr std::size_t kDatabases = 8;
  for (std::size_t i = 0; i < kDatabases; ++i) sql(0, "CREATE DATABASE d" + std::to_string(i));
  cluster_.wait_replayed();
  configure(0, "log_statement", "all");
  Meddler service(cluster_.port(0));
  start_behind(std::to_string(service.port()));
  std::vector<Connection> clients;
  for (std::size_t i = 0; i < kDatabases; ++i)
    clients.emplace_back(weir_->conninfo("app", "d" + std::to_string(i))).must("SELECT 1");

  const std::size_t before = identity_queries(0);
  const auto began = std::chrono::steady_clock::now();
  expect_soon("four checks", [&] { return identity_queries(0) >= before + 4; });
  EXPECT_GE(std::chrono::steady_clock::now() - began, std::chrono::seconds(2));

  cluster_.promote(1);
  service.lead_to(cluster_.port(1));
  expect_soon("no database stays on the old primary", [&] {
    return sql(0, "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app'") == "0";
  });
  for (Connection& client : clients)
    expect_soon("the new primary", [&] { return client.exec("SHOW port").value() == port(1); });
  weir_.reset();
}

} // namespace
} // namespace weir::test

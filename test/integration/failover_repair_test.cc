// Standbys that miss a failover, and a reload that must not cause one.
#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "test/support/meddler.h"
#include "test/support/shown.h"

namespace weir::test {
namespace {

class FailoverRepairTest : public testing::Test {
protected:
  // Node 1 is promoted as soon as one check of the primary is refused.
  void start(Settings settings = {}) {
    settings.insert({{"auto_promote", "on"},
                     {"synchronous_mode", "off"},
                     {"promote_delay", "0"},
                     {"health_check_max_retries", "0"},
                     {"backend_promote_priority2", "0"},
                     {"recovery_user", "'postgres'"}});
    cluster_.wait_replayed();
    weir_.emplace(cluster_, settings);
  }
  void expect_logged(const std::string& text) {
    expect_soon(text, [&] { return weir_->logged(text); });
  }
  void expect_node_2_follows_node_1() {
    Connection standby(cluster_.conninfo(2, "postgres"));
    expect_soon("node 2 streams from node 1", [&] {
      return standby.exec("SELECT sender_port FROM pg_stat_wal_receiver WHERE status = 'streaming'")
                 .value() == std::to_string(cluster_.port(1));
    });
  }

  Cluster cluster_;
  Meddler relay_{cluster_.port(2)};
  std::optional<Pgweir> weir_;
};

TEST_F(FailoverRepairTest, a_standby_that_was_away_is_repointed) {
  start();
  cluster_.stop(2);
  expect_soon("node 2 is down", [&] { return is_down(*weir_, 2); });
  cluster_.kill_hard(0);
  expect_logged("node 1 is the primary");
  cluster_.start(2);
  expect_node_2_follows_node_1();
}

// The first attempt is part of the failover, and the second is the first retry.
TEST_F(FailoverRepairTest, a_failed_repointing_is_retried) {
  relay_.change("SET primary_conninfo", "SET no_such_settings");
  start({{"backend_port2", std::to_string(relay_.port())}});
  cluster_.kill_hard(0);
  expect_soon("two failed attempts", [&] { return relay_.changed() >= 2; });
  EXPECT_TRUE(weir_->logged("could not make node 2 follow node 1"));
  relay_.change("", "");
  expect_node_2_follows_node_1();
}

TEST_F(FailoverRepairTest, a_wrong_port_for_the_primary_promotes_nothing) {
  start();
  weir_->set("backend_port0", std::to_string(reserve_port()));
  weir_->reload();
  expect_logged("node 0 has never responded at its current address");

  weir_->set("backend_port0", std::to_string(cluster_.port(0)));
  weir_->reload();
  Connection client(weir_->conninfo());
  expect_soon("writes reach node 0", [&] {
    return weir_->node_of(client, "INSERT INTO written (v) VALUES ('back')") == 0;
  });
  for (const int node : {1, 2})
    EXPECT_EQ(Connection(cluster_.conninfo(node)).value("SELECT pg_is_in_recovery()"), "t");
}

} // namespace
} // namespace weir::test

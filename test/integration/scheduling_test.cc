// Where reads run by weights, lag and load. A setting on a server makes kRead slow there.
#include <gtest/gtest.h>

#include <deque>
#include <future>

#include "test/support/node_fixture.h"
#include "test/support/replay.h"

namespace weir::test {
namespace {

const char* const kRead = "SELECT count(*), pg_sleep(current_setting('test.sleep', true)::float) "
                          "FROM written WHERE v = 'counted'";
const char* const kWrite = "INSERT INTO written(v) VALUES ('counted')";

class SchedulingTest : public NodeFixture, public testing::WithParamInterface<const char*> {
protected:
  void start_with(int clients, Settings settings = {}) {
    settings.insert(
        {{"pool_mode", GetParam()}, {"causal_reads", "global"}, {"num_init_children", "1"}});
    start(settings);
    for (int i = 0; i < clients; ++i)
      ASSERT_TRUE(weir_->reaches_standby(clients_.emplace_back(weir_->conninfo()), kRead));
  }
  void set_sleep(int node, const std::string& seconds) const {
    Connection server(cluster_.conninfo(node, "postgres"));
    server.must("SET test.sleep = 0"); // ALTER SYSTEM rejects a name that it has not seen
    server.must("ALTER SYSTEM SET test.sleep = " + seconds);
    server.must("SELECT pg_reload_conf()");
  }
  double share_of(int node, std::size_t reads) {
    const std::string mark = "/*round " + std::to_string(++rounds_) + "*/";
    for (std::size_t i = 0; i < reads; ++i) clients_[i % clients_.size()].must(kRead + mark);
    return static_cast<double>(std::ranges::count(weir_->nodes_of(mark), node)) /
           static_cast<double>(reads);
  }
  // A pause of the test machine looks like a slow node, so one measurement proves nothing.
  void expect_share(int node, double share) {
    expect_soon("the share " + std::to_string(share),
                [&] { return std::abs(share_of(node, 2000) - share) < 0.07; });
  }
  // The second client writes. Returns the node on which the first then sees that write.
  int node_after_write() {
    clients_[1].must(kWrite);
    const std::string mark = "/*write " + std::to_string(++writes_) + "*/";
    EXPECT_EQ(clients_[0].value(kRead + mark), std::to_string(writes_));
    return weir_->nodes_of(mark).at(0);
  }

  std::deque<Connection> clients_;
  int rounds_ = 0;
  int writes_ = 0;
};
INSTANTIATE_TEST_SUITE_P(modes, SchedulingTest, testing::Values("session", "transaction"),
                         [](const auto& mode) { return std::string(mode.param); });

TEST_P(SchedulingTest, four_connected_clients_follow_the_weights) {
  start_with(4, {{"backend_weight1", "5"}, {"backend_weight2", "3"}});
  expect_share(1, 0.625); // no fixed assignment of four clients gives that
  weir_->set("backend_weight1", "0");
  weir_->reload();
  expect_soon("all leave", [&] { return share_of(2, 100) == 1; });
  weir_->set("primary_weight", "5");
  weir_->reload();
  expect_share(0, 0.625);
}

TEST_P(SchedulingTest, weighted_keeps_a_session_on_its_node_until_the_weights_change) {
  start_with(1, {{"load_balance_algorithm", "weighted"}, {"causal_reads", "off"}});
  const int node = weir_->node_of(clients_[0], kRead);
  EXPECT_EQ(share_of(node, 2000), 1);
  weir_->set("backend_weight" + std::to_string(node), "0");
  weir_->reload();
  expect_soon("it leaves", [&] { return share_of(3 - node, 100) == 1; });
}

TEST_P(SchedulingTest, clients_leave_a_slow_standby_and_return) {
  start_with(4, {{"causal_reads", "off"}});
  set_sleep(2, "0.2");
  expect_soon("the metric", [&] {
    EXPECT_EQ(share_of(0, 20), 0);
    return http_.replies("/metrics", R"(pgweir_node_read_shortfall_ratio{node="2",reason="slow"})");
  });
  EXPECT_LT(share_of(2, 500), 0.1);
  EXPECT_TRUE(http_.replies("/api/v1/status", R"("reason":"slow")"));
  expect_soon("the warning", [&] {
    share_of(2, 100);
    return http_.replies("/api/v1/status", "node_avoided");
  });
  EXPECT_EQ(shown(*weir_, 2, "status"), "up");
  set_sleep(2, "0");
  expect_share(2, 0.5);
}

TEST_P(SchedulingTest, prepared_reads_show_that_a_standby_is_slow) {
  start_with(1, {{"causal_reads", "off"}});
  Connection& client = clients_[0];
  ASSERT_TRUE(client.prepare("read", kRead).ok());
  const bool in_transaction = GetParam() == std::string("session"); // covers both read paths
  const auto read = [&] {
    if (in_transaction) client.must("BEGIN");
    EXPECT_TRUE(client.exec_prepared("read", {}).ok());
    if (in_transaction) client.must("COMMIT");
  };
  for (int i = 0; i < 500; ++i) read();
  set_sleep(2, "0.2");
  expect_soon("the warning", [&] {
    for (int i = 0; i < 20; ++i) read();
    return http_.replies("/api/v1/status", "Node 2 has lost most of its reads");
  });
}

TEST_P(SchedulingTest, clients_do_not_take_the_last_connections_of_the_primary) {
  start_with(0, {{"default_pool_size", "2"},
                 {"primary_weight", "1"},
                 {"query_wait_timeout", "5"},
                 {"causal_reads", "off"}});
  const std::string on_standby = std::string("/*pgweir: standby*/") + kRead;
  Connection writer(weir_->conninfo());
  ASSERT_TRUE(weir_->reaches_standby(writer, on_standby));
  expect_soon("a client on a standby", [&] {
    clients_.clear();
    return weir_->node_of(clients_.emplace_back(weir_->conninfo()), kRead) > 0;
  });
  share_of(0, 1000);
  EXPECT_TRUE(insert());
}

TEST_P(SchedulingTest, reads_and_transactions_wait_for_replay_only_while_the_primary_is_busy) {
  start_with(2);
  for (const int node : {1, 2}) delay_replay(cluster_, node, "60ms");
  const auto expect_run = [&](const char* what, const std::function<bool()>& holds) {
    int run = 0;
    expect_soon(what, [&] { return (run = holds() ? run + 1 : 0) == 4; });
  };
  expect_run("the idle primary answers", [&] { return node_after_write() == 0; });
  set_sleep(0, "0.4");
  expect_run("the standbys answer", [&] { return node_after_write() > 0; });
  expect_run("transactions stay there", [&] {
    clients_[0].must("BEGIN; SELECT 1");
    const int node = node_after_write();
    clients_[0].must("COMMIT");
    return node > 0;
  });
  EXPECT_FALSE(http_.replies("/api/v1/status", R"("replay_waits":0,)"));
  EXPECT_TRUE(http_.replies("/metrics", "\npgweir_standby_read_ratio 0."));

  const PausedReplay paused(cluster_);
  EXPECT_EQ(node_after_write(), 0) << "no wait is endless";
}

TEST_P(SchedulingTest, a_read_leaves_the_queue_of_a_full_primary_when_a_standby_catches_up) {
  start_with(
      0, {{"default_pool_size", "2"}, {"query_wait_timeout", "20"}, {"causal_reads_timeout", "0"}});
  Connection writer(weir_->conninfo());
  writer.must("SET synchronous_commit = local");
  writer.must(kWrite);
  ASSERT_TRUE(weir_->reaches_standby(writer, kRead));
  Connection reader(weir_->conninfo());
  ASSERT_TRUE(weir_->reaches_standby(reader, kRead));
  Connection holder(weir_->conninfo());
  const auto is_queued = [&] {
    const Answer pools = console("SHOW POOLS");
    const auto waiting = static_cast<std::size_t>(std::ranges::find(pools.columns, "cl_waiting") -
                                                  pools.columns.begin());
    return std::ranges::any_of(pools.rows, [&](const Row& row) { return row.at(waiting) == "1"; });
  };
  int rows = 1;
  for (const bool in_transaction : {false, true}) {
    SCOPED_TRACE(in_transaction);
    if (in_transaction) {
      ASSERT_GT(weir_->node_of(reader, std::string("BEGIN READ ONLY; ") + kRead), 0);
    }
    std::optional<PausedReplay> paused(std::in_place, cluster_);
    writer.must(kWrite);
    for (Connection* client : {&writer, &holder}) client->must("BEGIN READ WRITE; SELECT 1");
    const std::string mark = "/*queued " + std::to_string(++rows) + "*/";
    auto answer = std::async(std::launch::async, [&] { return reader.exec(kRead + mark); });
    expect_soon("the read waits for the primary", is_queued);
    paused.reset();
    ASSERT_EQ(answer.get().value(), std::to_string(rows));
    const NodeStatement ran = weir_->statements(mark).at(0);
    EXPECT_GT(ran.node, 0);
    EXPECT_EQ(ran.text.find("NotReplayed"), std::string::npos) << ran.text;
    for (Connection* client : {&writer, &holder}) client->must("COMMIT");
  }
}

TEST_P(SchedulingTest, a_transaction_that_reads_much_before_it_writes_starts_on_a_standby) {
  start_with(1, {{"causal_reads", "off"}});
  Connection& client = clients_[0];
  client.must(kWrite);
  ASSERT_TRUE(weir_->reaches_standby(client, kRead));
  const auto share_on_primary = [&] {
    client.must("BEGIN");
    client.must(kCount);
    const double share = share_of(0, 10);
    client.must(kWrite);
    client.must("COMMIT");
    return share;
  };
  for (int i = 0; i < 25; ++i) share_on_primary();
  expect_soon("a standby", [&] { return share_on_primary() == 0; });
  EXPECT_FALSE(weir_->logged("LikelyWrite"));
  client.must("PGPOOL SET predict_writes = auto");
  client.must("PGPOOL RESET predict_writes");
  EXPECT_NE(client.exec("PGPOOL SET predict_writes = on").message.find("was removed"),
            std::string::npos);
}

} // namespace
} // namespace weir::test

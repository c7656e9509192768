// The shares of the nodes, with the default algorithm. The servers are equally fast unless a test
// delays one.
#include <gtest/gtest.h>

#include <algorithm>
#include <list>

#include "test/session/client.h"

namespace weir::test {
namespace {

using namespace std::chrono_literals;

// Each client sends its next read as soon as it has the reply to the last. Returns the nodes.
std::vector<int> read_concurrently(Stage& stage, int client_count, int reads_per_client) {
  struct Reader {
    Client client;
    int unsent;
  };
  std::list<Reader> readers;
  for (int i = 0; i < client_count; ++i) readers.push_back({Client(stage), reads_per_client - 1});
  stage.network().clear_trace();
  for (Reader& reader : readers) reader.client.send(msg::query(kPlainRead));
  int unanswered = client_count * reads_per_client;
  EXPECT_TRUE(stage.run_until([&] {
    for (Reader& reader : readers) {
      while (const auto message = reader.client.poll()) {
        EXPECT_NE(message->tag, 'E') << message->field('M');
        if (message->tag != 'Z') continue;
        --unanswered;
        if (reader.unsent-- > 0) reader.client.send(msg::query(kPlainRead));
      }
    }
    return unanswered == 0;
  }));
  return stage.network().nodes_of(kPlainRead);
}

TEST(Balancing, a_session_reads_one_standby_and_sessions_spread) {
  Stage stage;
  warm_up(stage);
  std::vector<int> sessions(kNodes);
  for (int i = 0; i < 40; ++i) {
    Client client(stage);
    const int node = client.node_of_read();
    ++sessions.at(static_cast<std::size_t>(node));
    for (int read = 0; read < 5; ++read) EXPECT_EQ(client.node_of_read(), node);
  }
  EXPECT_EQ(sessions[0], 0);
  EXPECT_GE(sessions[1], 10);
  EXPECT_GE(sessions[2], 10);
}

TEST(Balancing, weights_hold_with_more_clients_than_connections) {
  Stage stage({{"num_init_children", "2"},
               {"default_pool_size", "2"},
               {"primary_weight", "1"},
               {"backend_weight1", "2"},
               {"backend_weight2", "2"}});
  warm_up(stage);
  // The first child to be woken takes all connections to a standby, and sharing them takes time.
  for (int node = 0; node < kNodes; ++node) stage.network().set_delay(node, 1ms);
  read_concurrently(stage, 30, 100);
  const std::vector<int> nodes = read_concurrently(stage, 30, 300);
  ASSERT_EQ(nodes.size(), 9000U);
  EXPECT_NEAR(static_cast<double>(std::ranges::count(nodes, 0)), 1800, 450);
}

TEST(Balancing, the_statements_of_one_session_follow_the_weights) {
  Stage stage({{"statement_level_load_balance", "on"}, {"backend_weight1", "4"}});
  warm_up(stage);
  const std::vector<int> nodes = read_concurrently(stage, 1, 300);
  EXPECT_EQ(std::ranges::count(nodes, 0), 0);
  EXPECT_NEAR(static_cast<double>(std::ranges::count(nodes, 1)), 240, 20);
}

TEST(Balancing, a_standby_without_weight_gets_no_statement) {
  Stage stage(
      {{"statement_level_load_balance", "on"}, {"primary_weight", "1"}, {"backend_weight2", "0"}});
  warm_up(stage, {1});
  const std::vector<int> nodes = read_concurrently(stage, 1, 100);
  EXPECT_GE(std::ranges::count(nodes, 0), 30);
  EXPECT_GE(std::ranges::count(nodes, 1), 30);
  EXPECT_EQ(std::ranges::count(nodes, 2), 0);
}

TEST(Balancing, monotonic_reads_of_one_session_use_every_node) {
  Stage stage({{"causal_reads", "session"},
               {"statement_level_load_balance", "on"},
               {"primary_weight", "1"}});
  warm_up(stage);
  const std::vector<int> nodes = read_concurrently(stage, 1, 300);
  for (int node = 0; node < kNodes; ++node)
    EXPECT_GE(std::ranges::count(nodes, node), 45) << "node " << node;
}

TEST(Balancing, a_read_after_a_write_stays_on_the_primary_only_while_the_standbys_lag) {
  Stage stage;
  warm_up(stage);
  Client client(stage);
  const auto write = [&] {
    ASSERT_EQ(client.query("UPDATE plain SET v = v WHERE id = 2"), "C:UPDATE 1 Z:I");
  };
  stage.servers().direct(0).must("GRANT UPDATE ON plain TO PUBLIC");
  for (int i = 0; i < 20; ++i) {
    write();
    EXPECT_GT(client.node_of_read(), 0) << "read " << i;
  }

  for (const int standby : {1, 2}) stage.servers().pause_replay(standby);
  write();
  EXPECT_EQ(client.node_of_read(), 0);
  EXPECT_EQ(Client(stage).node_of_read(), 0); // init's mode is global
  stage.servers().resume_replay(2);
  stage.run_for(1s);
  EXPECT_EQ(client.node_of_read(), 2);
}

} // namespace
} // namespace weir::test

// Errors inside a transaction that is not, or no longer, open on the primary alone.
#include <gtest/gtest.h>

#include "test/session/client.h"

namespace weir::test {
namespace {

using namespace std::chrono_literals;

const Settings kOneConnection{{"default_pool_size", "1"}, {"query_wait_timeout", "1"}};

// The client's transaction fails before it has a server, because another holds the only connection.
void fail_without_a_server(Stage& stage, Client& client) {
  const std::string write = "DELETE FROM written WHERE false";
  Client holder(stage);
  ASSERT_EQ(holder.query("BEGIN; " + write), "C:BEGIN C:DELETE 0 Z:T");
  ASSERT_EQ(client.query("BEGIN"), "C:BEGIN Z:T");
  ASSERT_EQ(client.query(write), "E:53300 Z:E");
  ASSERT_EQ(holder.query("ROLLBACK"), "C:ROLLBACK Z:I");
}

TEST(FailedTransaction, one_without_a_server_has_no_savepoint_to_return_to) {
  Stage stage(kOneConnection);
  warm_up(stage);
  Client client(stage);
  fail_without_a_server(stage, client);
  EXPECT_EQ(client.query("ROLLBACK TO unknown"), "E:3B001 Z:E");
  EXPECT_EQ(client.query("COMMIT"), "C:ROLLBACK Z:I");
}

// JDBC takes any reply without an error for success, and its caller would commit other branches.
TEST(FailedTransaction, prepare_transaction_of_one_without_a_server_is_an_error) {
  Stage stage(kOneConnection);
  warm_up(stage);
  Client client(stage);
  fail_without_a_server(stage, client);
  EXPECT_EQ(client.query("PREPARE TRANSACTION 'x'"), "E:25P02 Z:E");
}

TEST(FailedTransaction, a_name_that_is_parsed_twice_is_refused_without_a_server_too) {
  Stage stage(kOneConnection);
  warm_up(stage);
  Client client(stage);
  client.send(msg::parse("a", "BEGIN") + msg::parse("a", "BEGIN READ ONLY") + msg::sync());
  EXPECT_EQ(client.read_reply(), "1 E:42P05 Z:I");

  fail_without_a_server(stage, client);
  client.send(msg::parse("b", "ROLLBACK") + msg::bind("", "b", {}) + msg::execute("") +
              msg::parse("b", "BEGIN") + msg::sync());
  EXPECT_EQ(client.read_reply(), "1 2 C:ROLLBACK E:42P05 Z:I");
}

TEST(FailedTransaction, the_unnamed_statement_outlasts_a_refused_bind_on_another_server) {
  Stage stage;
  warm_up(stage);
  Client client(stage);
  const std::string run = msg::bind("", "", {}) + msg::execute("") + msg::sync();
  const auto run_named = [&](const std::string& name, std::string_view sql) {
    client.send(msg::parse(name, sql) + msg::bind("", name, {}) + msg::execute("") + msg::sync());
    return client.read_reply();
  };
  client.send(msg::parse("", kPlainRead) + run);
  ASSERT_EQ(client.read_reply(), "1 2 D:row 1 C:SELECT 1 Z:I");
  ASSERT_GT(stage.network().nodes_of(kPlainRead).back(), 0);
  ASSERT_EQ(run_named("begin", "BEGIN READ WRITE"), "1 2 C:BEGIN Z:T");
  ASSERT_EQ(run_named("fail", "SELECT 1 / (txid_current() * 0)"), "1 2 E:22012 Z:E");
  client.send(run);
  EXPECT_EQ(client.read_reply(), "E:25P02 Z:E");
  ASSERT_EQ(run_named("end", "ROLLBACK"), "1 2 C:ROLLBACK Z:I");
  client.send(run);
  EXPECT_EQ(client.read_reply(), "2 D:row 1 C:SELECT 1 Z:I");
}

TEST(FailedTransaction, the_loss_of_the_primary_during_a_read_aside_closes_the_connection) {
  Stage stage;
  warm_up(stage);
  Client client(stage);
  // The Close makes a server answer the BEGIN, so the transaction opens on the primary.
  client.send(msg::close('S', "") + msg::parse("", "BEGIN") + msg::bind("", "", {}) +
              msg::execute("") + msg::sync());
  ASSERT_EQ(client.read_reply(), "3 1 2 C:BEGIN Z:T");
  ASSERT_EQ(client.query(kPlainRead), "T D:row 1 C:SELECT 1 Z:T");
  const int standby = stage.network().nodes_of(kPlainRead).back();
  ASSERT_GT(standby, 0);
  stage.network().freeze(standby, 50ms);
  client.send(msg::query(kPlainRead));
  stage.run_for(10ms);
  stage.network().stop(0, 1ms);
  EXPECT_EQ(client.read_reply(), "E:08006");
  EXPECT_TRUE(client.is_closed());
}

TEST(FailedTransaction, a_pipeline_with_an_unknown_statement_leaves_the_standby) {
  Stage stage;
  warm_up(stage);
  Client client(stage);
  ASSERT_EQ(client.query("BEGIN"), "C:BEGIN Z:T");
  ASSERT_EQ(client.query(kPlainRead), "T D:row 1 C:SELECT 1 Z:T");
  client.send(msg::parse("", kPlainRead) + msg::bind("", "", {}) + msg::execute("") +
              msg::bind("", "unknown", {}) + msg::execute("") + msg::sync());
  EXPECT_EQ(client.read_reply(), "1 2 D:row 1 C:SELECT 1 E:26000 Z:E");
  const std::vector<int> nodes = stage.network().nodes_of(kPlainRead);
  ASSERT_EQ(nodes.size(), 2U);
  EXPECT_GT(nodes[0], 0);
  EXPECT_EQ(nodes[1], 0);
  EXPECT_EQ(client.query("ROLLBACK"), "C:ROLLBACK Z:I");
  EXPECT_GT(client.node_of_read(), 0);
}

} // namespace
} // namespace weir::test

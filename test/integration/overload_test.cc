// One slow statement leaves room for the others, and overload_wait_timeout refuses its excess.
#include "test/support/overload_fixture.h"

namespace weir::test {
namespace {

using Outcomes = std::map<std::string, int>;
using OverloadTest = OverloadFixture;

struct PoolShareTest : OverloadFixture, testing::WithParamInterface<Settings> {};

INSTANTIATE_TEST_SUITE_P(
    Limits, PoolShareTest,
    testing::Values(
        Settings{{"num_init_children", "1"}}, Settings{{"num_init_children", "4"}},
        Settings{{"default_pool_size", "0"}, {"max_db_connections", "10"}},
        Settings{{"default_pool_size", "0"}, {"num_init_children", "1"}, {"max_pool", "10"}}),
    [](const auto& one) { return std::to_string(one.index); });

TEST_P(PoolShareTest, a_slow_statement_leaves_a_part_of_the_pool_to_the_others) {
  start(GetParam());
  start_others();
  close_gate();
  add_calls(24);
  expect_soon("each call runs or is over its share",
              [&] { return at_gate() + std::ssize(activity("gate", "pool_share")) == 24; });
  expect_others_go_on();
  EXPECT_GE(at_gate(), 2);
  EXPECT_LE(at_gate(), 5);
  open_gate();
  EXPECT_EQ(finish_calls(), (Outcomes{{"", 24}}));
}

TEST_F(OverloadTest, a_quick_statement_that_meets_a_lock_leaves_a_connection_of_a_small_pool) {
  start({{"default_pool_size", "5"}, {"num_init_children", "4"}});
  start_others();
  Connection holder(weir->conninfo());
  holder.must("BEGIN");
  std::list<Connection> clients;
  for (int i = 0; i < 16; ++i) clients.emplace_back(weir->conninfo());
  for (Connection& client : clients) client.must(kSlow);
  holder.must("LOCK gate");
  std::list<Pending> statements;
  for (Connection& client : clients) statements.emplace_back(client, kSlow);
  expect_soon("each call runs or is over its share",
              [&] { return at_gate() + std::ssize(activity("gate", "pool_share")) == 16; });
  expect_others_go_on();
  holder.must("COMMIT");
  for (const Pending& statement : statements) EXPECT_TRUE(statement.answer().ok());
}

TEST_F(OverloadTest, two_slow_statements_leave_room_too) {
  start();
  start_others();
  close_gate();
  for (int i = 0; i < 10; ++i) {
    add_calls(1);
    add_calls(1, "INSERT INTO gate VALUES (1)");
  }
  expect_soon("each call runs or is over its share",
              [&] { return at_gate() + std::ssize(activity("gate", "pool_share")) == 20; });
  expect_others_go_on();
  open_gate();
  EXPECT_EQ(finish_calls(), (Outcomes{{"", 20}}));
}

TEST_F(OverloadTest, a_lone_statement_fills_the_pool_and_another_gets_the_next_connection) {
  start();
  close_gate();
  add_calls(16);
  expect_at_gate(10);
  expect_activity("gate", "connection", 6);
  const Call other(weir->conninfo(), "SELECT 1");
  expect_activity("gate", "pool_share", 6);
  console->must("CANCEL CLIENT " + activity("gate", "").at(0)["id"]);
  EXPECT_TRUE(other.pending.answer().ok());
  expect_at_gate(10); // the reserve ends with the other statement's use
  open_gate();
  EXPECT_EQ(finish_calls(), (Outcomes{{"", 15}, {"57014", 1}}));
}

TEST_F(OverloadTest, without_fair_sharing_the_order_of_arrival_holds) {
  start({{"fair_pool_sharing", "off"}, {"num_init_children", "1"}});
  start_others();
  close_gate();
  add_calls(12);
  expect_at_gate(10);
  expect_activity("SELECT $1", "connection", 2);
  open_gate();
  EXPECT_EQ(finish_calls(), (Outcomes{{"", 12}}));
}

TEST_F(OverloadTest, nested_transactions_can_use_the_whole_pool) {
  start({{"default_pool_size", "4"}, {"query_wait_timeout", "20"}});
  start_others();
  std::list<Connection> transactions;
  for (int i = 0; i < 4; ++i) transactions.emplace_back(weir->conninfo()).must("BEGIN");
  transactions.clear();
  expect_others_go_on();
}

TEST_F(OverloadTest, the_calls_of_every_child_get_their_turn) {
  start({{"num_init_children", "3"}, {"default_pool_size", "4"}});
  start_others();
  Load slow;
  slow.statement = "SELECT pg_sleep(0.05)";
  slow.add(weir->conninfo(), 12);
  expect_soon("every client is served", [&] { return slow.all_served(3); });
  expect_others_go_on();
  EXPECT_EQ(slow.errors(), "");
}

TEST_F(OverloadTest, the_excess_of_a_read_waits_for_its_standby) {
  const std::string sleep = "SELECT pg_sleep(600), count(*) FROM gate";
  start({{"load_balance_mode", "on"}, {"default_pool_size", "4"}, {"standby_wait_timeout", "100"}});
  Connection client(weir->conninfo());
  expect_soon("reads go to standbys", [&] {
    client.must("SELECT pg_sleep(0), count(*) FROM gate");
    return client.exec("SHOW ROUTE '" + sleep + "'").text().find("PlainRead") != std::string::npos;
  });
  add_calls(16, sleep);
  expect_soon("the calls have waited several timeouts", [&] {
    std::vector<Record> all = activity("gate");
    return all.size() == 16 && std::stoi(all.back()["age_ms"]) > 600;
  });
  for (Record& call : activity("gate")) EXPECT_NE(call["node"], "0") << call["state"];
  console->must("CANCEL STATEMENT " + activity("gate").at(0)["fingerprint"]);
  EXPECT_EQ(finish_calls(), (Outcomes{{"57014", 16}}));
}

TEST_F(OverloadTest, a_burst_of_a_new_read_leaves_the_primary_s_queue) {
  start({{"load_balance_mode", "on"}, {"default_pool_size", "1"}, {"num_init_children", "1"}});
  std::list<Connection> clients;
  for (int i = 0; i < 6; ++i) clients.emplace_back(weir->conninfo());
  std::list<Pending> reads;
  for (Connection& client : clients)
    reads.emplace_back(client, "SELECT pg_sleep(600), count(*) FROM gate");
  expect_soon("only the first call is on the primary", [&] {
    std::vector<Record> all = activity("gate");
    return all.size() == 6 &&
           std::ranges::count_if(all, [](Record& one) { return one["node"] == "0"; }) <= 1;
  });
}

TEST_F(OverloadTest, the_timeout_refuses_only_the_statement_that_fills_the_pool) {
  start({{"overload_wait_timeout", "200ms"}, {"default_pool_size", "4"}});
  close_gate();
  add_calls(4);
  expect_at_gate(4);
  const std::string fingerprint = activity("gate").at(0)["fingerprint"];
  const Call other(weir->conninfo(), "SELECT 1");
  Connection client(weir->conninfo());
  const Answer refusal = client.exec(kSlow);
  EXPECT_EQ(refusal.sqlstate, "53300");
  EXPECT_EQ(refusal.message,
            "overload_wait_timeout: statement " + fingerprint + " is filling the pool");
  EXPECT_TRUE(other.pending.running());

  EXPECT_TRUE(weir->logged("statement " + fingerprint + " holds 4 of the 4 server connections"));
  EXPECT_TRUE(http.replies("/metrics", R"(statements_refused_total{cause="overload"} 1)"));
  expect_soon("the status names it", [&] {
    client.exec(kSlow);
    return http.replies("/api/v1/status", "LIMIT STATEMENT " + fingerprint + " TO 1") &&
           http.replies("/metrics", "fingerprint=\"" + fingerprint + "\"} 4");
  });
  open_gate();
  EXPECT_TRUE(other.pending.answer().ok());
  EXPECT_EQ(finish_calls(), (Outcomes{{"", 4}}));
}

TEST_F(OverloadTest, the_slow_statement_of_transactions_is_named_and_begin_is_not_refused) {
  start(
      {{"overload_wait_timeout", "100ms"}, {"default_pool_size", "2"}, {"num_init_children", "1"}});
  const std::string fingerprint = fingerprint_of(kSlow);
  close_gate();
  std::list<Connection> clients;
  std::list<Pending> statements;
  for (int i = 0; i < 2; ++i) {
    clients.emplace_back(weir->conninfo()).must("BEGIN");
    statements.emplace_back(clients.back(), kSlow);
  }
  expect_at_gate(2);
  const Call begin(weir->conninfo(), "BEGIN");
  expect_soon("the status names it",
              [&] { return http.replies("/api/v1/status", "LIMIT STATEMENT " + fingerprint); });
  open_gate();
  for (const Pending& statement : statements) EXPECT_TRUE(statement.answer().ok());
  clients.clear();
  EXPECT_TRUE(begin.pending.answer().ok());
}

TEST_F(OverloadTest, a_wait_for_pause_or_a_drain_does_not_count) {
  start({{"overload_wait_timeout", "100ms"}, {"default_pool_size", "2"}});
  for (const auto& [hold, resume] :
       {std::pair("PAUSE", "RESUME"), std::pair("DRAIN NODE 0", "ATTACH NODE 0")}) {
    close_gate();
    add_calls(2);
    expect_at_gate(2);
    const Call command(weir->conninfo("postgres", "pgweir"), hold);
    expect_soon("it is in force", [&] {
      return http.replies("/api/v1/status", "are paused") ||
             http.replies("/api/v1/status", "is draining");
    });
    add_calls(2);
    expect_soon("the calls have waited several timeouts", [&] {
      std::vector<Record> all = activity("gate");
      return all.size() == 4 && std::stoi(all.back()["age_ms"]) > 500;
    });
    open_gate();
    EXPECT_TRUE(command.pending.answer().ok());
    console->must(resume);
    EXPECT_EQ(finish_calls(), (Outcomes{{"", 4}})) << hold;
  }
}

TEST_F(OverloadTest, a_wait_for_a_silent_server_does_not_count) {
  start({{"overload_wait_timeout", "100ms"},
         {"default_pool_size", "2"},
         {"auto_promote", "off"},
         {"health_check_timeout", "60"}});
  close_gate();
  add_calls(2);
  expect_at_gate(2);
  Connection client(weir->conninfo());
  cluster.freeze(0);
  const Pending call(client, kSlow);
  expect_soon("it has waited several timeouts", [&] {
    std::vector<Record> all = activity("gate");
    return !call.running() || (all.size() == 3 && std::stoi(all.back()["age_ms"]) > 500);
  });
  EXPECT_TRUE(call.running());
  cluster.thaw(0);
}

TEST_F(OverloadTest, query_wait_timeout_says_that_the_statement_was_over_its_share) {
  start({{"query_wait_timeout", "1"}, {"default_pool_size", "2"}, {"num_init_children", "1"}});
  start_others();
  close_gate();
  add_calls(1);
  expect_at_gate(1);
  const Answer refusal = Connection(weir->conninfo()).exec(kSlow);
  EXPECT_EQ(refusal.sqlstate, "53300");
  EXPECT_NE(refusal.detail.find("fair_pool_sharing"), std::string::npos) << refusal.text();
}

} // namespace
} // namespace weir::test

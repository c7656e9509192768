// One slow statement leaves room for the others, and overload_wait_timeout refuses its excess.
#include "test/support/overload_fixture.h"

namespace weir::test {
namespace {

using Outcomes = std::map<std::string, int>;
using OverloadTest = OverloadFixture;

// A pool grows beside a queue for a table (lock_queue_test.cc), but not beside these calls.
constexpr const char* kHoldAdvisory = "BEGIN; SELECT pg_advisory_xact_lock(7)";
constexpr const char* kAwaitAdvisory = "SELECT pg_advisory_xact_lock_shared(7) AS gate";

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
  expect_at_gate(9);
  expect_activity("gate", "pool_share", 15);
  expect_others_go_on();
  EXPECT_EQ(at_gate(), 9);
  open_gate();
  EXPECT_EQ(finish_calls(), (Outcomes{{"", 24}}));
}

TEST_F(OverloadTest, a_quick_statement_that_meets_a_lock_leaves_a_connection_of_a_small_pool) {
  start({{"default_pool_size", "5"}, {"num_init_children", "4"}});
  std::list<Connection> clients;
  for (int i = 0; i < 16; ++i) clients.emplace_back(weir->conninfo());
  for (Connection& client : clients) client.must(kSlow);
  // A client keeps its connection until the table has been looked up, and needs no share for it.
  expect_soon("no connection is held",
              [&] { return show("SHOW POOLS").at(0)["sv_active"] == "0"; });
  start_others();
  close_gate();
  std::list<Pending> statements;
  for (Connection& client : clients) statements.emplace_back(client, kSlow);
  expect_soon("each call runs or is over its share",
              [&] { return at_gate() + std::ssize(activity("gate", "pool_share")) == 16; });
  expect_others_go_on();
  open_gate();
  for (const Pending& statement : statements) EXPECT_TRUE(statement.answer().ok());
}

TEST_P(PoolShareTest, a_load_that_fits_into_nine_tenths_does_not_wait) {
  Settings settings = GetParam();
  settings["overload_wait_timeout"] = "1ms";
  start(settings);
  start_others();
  close_gate();
  for (int count = 1; count <= 9; ++count) {
    add_calls(1);
    expect_at_gate(count);
  }
  expect_others_go_on();
  open_gate();
  EXPECT_EQ(finish_calls(), (Outcomes{{"", 9}}));
}

TEST_F(OverloadTest, a_larger_reserve_holds_and_lets_the_timeout_refuse_the_excess) {
  start({{"fair_pool_reserve", "5"}, {"overload_wait_timeout", "400ms"}});
  start_others();
  close_gate();
  add_calls(8);
  expect_soon("three refusals", [&] {
    return std::ranges::count_if(calls, [](auto& call) { return !call.pending.running(); }) == 3;
  });
  EXPECT_EQ(at_gate(), 5);
  open_gate();
  EXPECT_EQ(finish_calls(), (Outcomes{{"", 5}, {"53300", 3}}));
}

TEST_F(OverloadTest, transactions_that_read_on_standbys_leave_the_primary_s_reserve) {
  start({{"fair_pool_reserve", "5"},
         {"load_balance_mode", "on"},
         {"primary_weight", "0"},
         {"causal_reads", "off"},
         {"standby_wait_timeout", "60s"},
         {"log_per_node_statement", "on"}});
  Connection first(weir->conninfo());
  ASSERT_TRUE(weir->reaches_standby(first, kSlow));
  start_others("/*pgweir: primary*/ SELECT 1");
  close_gate();
  server.must("CREATE TABLE flushes ()"); // so that the standbys get the lock
  cluster.wait_replayed();
  add_calls(12, "BEGIN; " + std::string(kSlow));
  expect_activity("", "pool_share", 7);
  const auto since = std::chrono::steady_clock::now();
  while (std::chrono::steady_clock::now() - since < std::chrono::milliseconds(600))
    expect_others_go_on();
  EXPECT_EQ(activity("", "pool_share").size(), 7U);
  open_gate();
  for (Call& call : calls) {
    EXPECT_TRUE(call.pending.answer().ok());
    call.client.must("COMMIT");
  }
}

TEST_F(OverloadTest, two_slow_statements_leave_the_next_connection_to_a_third) {
  start({{"num_init_children", "1"}});
  locker.must(kHoldAdvisory);
  for (int i = 0; i < 10; ++i) {
    add_calls(1, kAwaitAdvisory);
    add_calls(1, std::string(kAwaitAdvisory) + ", 1");
  }
  expect_at_gate(10);
  expect_activity("gate", "pool_share", 10);
  const Call other(weir->conninfo(), "SELECT 1");
  expect_activity("SELECT $1", "connection", 1);
  console->must("CANCEL CLIENT " + activity("gate", "").at(0)["id"]);
  EXPECT_TRUE(other.pending.answer().ok());
  open_gate();
  EXPECT_EQ(finish_calls(), (Outcomes{{"", 19}, {"57014", 1}}));
}

TEST_F(OverloadTest, begin_has_no_share) {
  start({{"query_wait_timeout", "5"}});
  Connection health(weir->conninfo());
  std::list<Connection> clients;
  for (int i = 0; i < 10; ++i) clients.emplace_back(weir->conninfo());
  close_gate();
  std::list<Pending> statements;
  for (Connection& client : clients) {
    health.must("SELECT 1");
    client.must("BEGIN");
    statements.emplace_back(client, kSlow);
    expect_at_gate(static_cast<int>(statements.size()));
  }
  open_gate();
  for (const Pending& statement : statements) EXPECT_TRUE(statement.answer().ok());
}

TEST_F(OverloadTest, a_lone_statement_fills_the_pool_and_another_gets_the_next_connection) {
  start();
  locker.must(kHoldAdvisory);
  add_calls(16, kAwaitAdvisory);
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

// Without load balancing, the outer transaction gets its connection at BEGIN.
struct NestedTransactionTest : OverloadFixture, testing::WithParamInterface<const char*> {};
INSTANTIATE_TEST_SUITE_P(Balancing, NestedTransactionTest, testing::Values("on", "off"),
                         [](const auto& mode) { return std::string(mode.param); });

// The outer transaction and those that wait for its row hold all but the last connection.
TEST_P(NestedTransactionTest, it_gets_the_reserve) {
  const std::string update = "UPDATE gate SET x = x WHERE x = ";
  server.must("INSERT INTO gate VALUES (1), (2)");
  start({{"load_balance_mode", GetParam()},
         {"default_pool_size", "20"},
         {"query_wait_timeout", "10"}});
  start_others("INSERT INTO gate VALUES (3)");
  Connection outer(weir->conninfo());
  Connection inner(weir->conninfo());
  outer.must("BEGIN");
  outer.must(update + "1");
  add_calls(18, update + "1");
  expect_at_gate(18);
  inner.must(update + "2");
  outer.must("COMMIT");
  EXPECT_EQ(finish_calls(), (Outcomes{{"", 18}}));
  expect_others_go_on();
}

TEST_F(OverloadTest, the_holder_of_an_advisory_lock_gets_the_reserve_too) {
  const std::string lock = "SELECT pg_advisory_xact_lock";
  start({{"query_wait_timeout", "10"}});
  start_others();
  Connection outer(weir->conninfo());
  Connection inner(weir->conninfo());
  outer.must("SELECT pg_advisory_lock(1)");
  add_calls(8, lock + "(1)");
  expect_at_gate(8);
  inner.must(lock + "(2)");
  outer.must("SELECT pg_advisory_unlock(1)");
  EXPECT_EQ(finish_calls(), (Outcomes{{"", 8}}));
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

TEST_F(OverloadTest, the_excess_of_a_read_moves_after_standby_wait_timeout) {
  const std::string sleep = "SELECT pg_sleep(600), count(*) FROM gate";
  start({{"load_balance_mode", "on"}, {"default_pool_size", "4"}, {"standby_wait_timeout", "100"}});
  Connection client(weir->conninfo());
  expect_soon("reads go to standbys", [&] {
    client.must("SELECT pg_sleep(0), count(*) FROM gate");
    return client.exec("SHOW ROUTE '" + sleep + "'").text().find("PlainRead") != std::string::npos;
  });
  add_calls(16, sleep);
  expect_soon("the primary's pool is used too", [&] {
    return server.value("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") ==
           "4";
  });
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
  const std::string slow = "SELECT pg_sleep(600), count(*) FROM gate"; // and no victim of a lock
  add_calls(4, slow);
  expect_soon("they fill the pool", [&] {
    return server.value("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") ==
           "4";
  });
  const std::string fingerprint = activity("gate").at(0)["fingerprint"];
  const Call other(weir->conninfo(), "SELECT 1");
  Connection client(weir->conninfo());
  const Answer refusal = client.exec(slow);
  EXPECT_EQ(refusal.sqlstate, "53300");
  EXPECT_EQ(refusal.message,
            "overload_wait_timeout: statement " + fingerprint + " is filling the pool");
  EXPECT_TRUE(other.pending.running());

  EXPECT_TRUE(http.replies("/metrics", R"(statements_refused_total{cause="overload"} 1)"));
  expect_soon("the status names it", [&] {
    client.exec(slow);
    return http.replies("/api/v1/status", "LIMIT STATEMENT " + fingerprint + " TO 1") &&
           http.replies("/metrics", "fingerprint=\"" + fingerprint + "\"} 4");
  });
  EXPECT_TRUE(weir->logged("statement " + fingerprint + " holds 4 of the 4 server connections"));
  console->must("CANCEL STATEMENT " + fingerprint);
  EXPECT_TRUE(other.pending.answer().ok());
  EXPECT_EQ(finish_calls(), (Outcomes{{"57014", 4}}));
}

TEST_F(OverloadTest, the_timeout_spares_a_statement_that_is_alone) {
  start({{"overload_wait_timeout", "100ms"}});
  Connection(weir->conninfo()).must("SELECT 1");
  close_gate();
  add_calls(16);
  expect_at_gate(10); // long after the timeout, when the reserve has ended
  open_gate();
  EXPECT_EQ(finish_calls(), (Outcomes{{"", 16}}));
}

TEST_F(OverloadTest, the_slow_statement_of_transactions_is_named_and_begin_is_not_refused) {
  start(
      {{"overload_wait_timeout", "100ms"}, {"default_pool_size", "2"}, {"num_init_children", "1"}});
  const std::string fingerprint = fingerprint_of("SELECT pg_sleep(0)");
  std::list<Connection> clients;
  std::list<Pending> statements;
  for (int i = 0; i < 2; ++i) {
    clients.emplace_back(weir->conninfo()).must("BEGIN");
    statements.emplace_back(clients.back(), "SELECT pg_sleep(600)");
  }
  expect_activity("pg_sleep", "", 2);
  const Call begin(weir->conninfo(), "BEGIN");
  expect_soon("the status names it",
              [&] { return http.replies("/api/v1/status", "LIMIT STATEMENT " + fingerprint); });
  console->must("CANCEL STATEMENT " + fingerprint);
  for (const Pending& statement : statements) EXPECT_EQ(statement.answer().sqlstate, "57014");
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
  const Call other(weir->conninfo(), "SELECT 1");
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
  start({{"query_wait_timeout", "1"}, {"default_pool_size", "5"}, {"num_init_children", "1"}});
  start_others();
  close_gate();
  add_calls(4);
  expect_at_gate(4);
  const Answer refusal = Connection(weir->conninfo()).exec(kSlow);
  EXPECT_EQ(refusal.sqlstate, "53300");
  EXPECT_NE(refusal.detail.find("fair_pool_sharing"), std::string::npos) << refusal.text();
}

TEST_F(OverloadTest, the_error_for_a_full_pool_names_what_holds_it) {
  start({{"query_wait_timeout", "1"}, {"default_pool_size", "4"}});
  Connection client(weir->conninfo());
  std::list<Connection> holders;
  for (const char* sql : {"CREATE TEMP TABLE t ()", "CREATE TEMP TABLE t ()", "BEGIN; TABLE pg_am"})
    holders.emplace_back(weir->conninfo()).must(sql);
  close_gate();
  add_calls(1);
  expect_at_gate(1);
  EXPECT_EQ(client.exec("SELECT 1").sqlstate, "53300");
  const std::string error = client.error();
  for (const char* part :
       {"2 pinned (temporary_objects), 1 idle in a transaction, 1 running a statement.",
        "Raise default_pool_size", "To end the pins, see SHOW ADVICE"})
    EXPECT_NE(error.find(part), std::string::npos) << error;
  open_gate();
  EXPECT_EQ(finish_calls(), (Outcomes{{"", 1}}));
}

} // namespace
} // namespace weir::test

// LIMIT STATEMENT and statement_limits.
#include <csignal>

#include "test/support/overload_fixture.h"
#include "test/support/raw_client.h"

namespace weir::test {
namespace {

using Outcomes = std::map<std::string, int>;
using StatementLimitTest = OverloadFixture;

struct BlockedStatementTest : OverloadFixture, testing::WithParamInterface<const char*> {};

INSTANTIATE_TEST_SUITE_P(Pooling, BlockedStatementTest, testing::Values("session", "transaction"),
                         [](const auto& mode) { return std::string(mode.param); });

TEST_F(StatementLimitTest, a_limit_holds_over_all_children_and_can_be_removed) {
  start({{"num_init_children", "3"}});
  const std::string fingerprint = fingerprint_of(kSlow);
  console->must("LIMIT STATEMENT " + fingerprint + " TO 3");
  EXPECT_TRUE(weir->logged("limit of statement " + fingerprint + " set to 3 by postgres"));
  weir->reload();
  EXPECT_EQ(console->exec("SHOW STATEMENT_LIMITS").rows,
            std::vector<Row>{(Row{fingerprint, "3", "console", kSlow})});
  close_gate();
  for (int count = 1; count <= 3; ++count) {
    add_calls(1);
    expect_at_gate(count);
  }
  add_calls(9);
  expect_soon("the refusals", [&] { return http.replies("/metrics", R"({cause="limit"} 9)"); });
  EXPECT_TRUE(http.replies("/api/v1/status", "LIMIT STATEMENT " + fingerprint + " TO DEFAULT"));
  console->must("LIMIT STATEMENT " + fingerprint + " TO DEFAULT");
  add_calls(2);
  expect_at_gate(5);
  open_gate();
  EXPECT_EQ(finish_calls(), (Outcomes{{"", 5}, {"53300", 9}}));
  EXPECT_TRUE(show("SHOW STATEMENT_LIMITS").empty());
}

TEST_F(StatementLimitTest, a_new_limit_counts_the_running_calls_and_refuses_the_waiting_ones) {
  start({{"default_pool_size", "4"}});
  close_gate();
  add_calls(8);
  expect_at_gate(4);
  expect_activity("gate", "connection", 4);
  console->must("LIMIT STATEMENT " + activity("gate").at(0)["fingerprint"] + " TO 2");
  expect_activity("gate", "*", 4);
  EXPECT_EQ(Connection(weir->conninfo()).exec(kSlow).sqlstate, "53300");
  open_gate();
  EXPECT_EQ(finish_calls(), (Outcomes{{"", 4}, {"53300", 4}}));
  Connection(weir->conninfo()).must(kSlow);
}

TEST_F(StatementLimitTest, a_dead_child_or_a_lost_client_frees_its_place) {
  start({{"num_init_children", "2"}});
  console->must("LIMIT STATEMENT " + fingerprint_of(kSlow) + " TO 1");
  weir->allow_crashes();
  for (const bool kills_children : {false, true}) {
    close_gate();
    expect_soon("the limit is reached", [&] {
      add_calls(1);
      return at_gate() == 1;
    });
    if (kills_children) {
      for (const pid_t child : weir->processes_named("child")) ::kill(child, SIGKILL);
    }
    calls.clear();
    open_gate();
    expect_soon("a call runs", [&] { return Connection(weir->conninfo()).exec(kSlow).ok(); });
  }
}

TEST_F(StatementLimitTest, the_configuration_keeps_a_limit_and_the_console_overrides_it) {
  start({{"stats_users", "'app'"}});
  const std::string fingerprint = fingerprint_of(kSlow);
  weir->set("statement_limits", "'0123456789abcdef:7, " + fingerprint + ":0'");
  weir->reload();
  Connection client(weir->conninfo());
  EXPECT_EQ(client.exec(kSlow).sqlstate, "53300");
  console->must("LIMIT STATEMENT " + fingerprint + " TO NONE");
  client.must(kSlow);
  console->must("LIMIT STATEMENT '" + fingerprint + "' TO DEFAULT");
  EXPECT_EQ(client.exec(kSlow).sqlstate, "53300");

  Connection viewer(weir->conninfo("app", "pgweir"));
  EXPECT_EQ(viewer.exec("SHOW STATEMENT_LIMITS").rows.size(), 2U);
  for (const std::string& command :
       {"LIMIT STATEMENT " + fingerprint + " TO NONE", "CANCEL STATEMENT " + fingerprint,
        std::string("CANCEL CLIENT 1")})
    EXPECT_EQ(viewer.exec(command).sqlstate, "42501") << command;
  weir->set("statement_limits", "'abc:1'");
  EXPECT_FALSE(console->exec("RELOAD").ok());
  EXPECT_TRUE(weir->logged("expected 16 hexadecimal digits"));
  EXPECT_EQ(client.exec(kSlow).sqlstate, "53300");
}

TEST_P(BlockedStatementTest, it_fails_like_a_statement_that_the_server_refuses) {
  const std::string read = "SELECT count(*) FROM gate WHERE x = 1";
  const std::string bound = "SELECT count(*) FROM gate WHERE x = $1";
  start({{"pool_mode", GetParam()}, {"load_balance_mode", "on"}});
  const std::string fingerprint = fingerprint_of(read);
  Connection client(weir->conninfo());
  ASSERT_TRUE(client.prepare("s", bound).ok());
  for (int i = 0; i < 30; ++i) client.must(read); // it takes the fast path by now
  console->must("LIMIT STATEMENT " + fingerprint + " TO 0");

  EXPECT_EQ(client.exec(read).message,
            "statement " + fingerprint + " is blocked by an administrator");
  EXPECT_EQ(client.exec_params(bound, {"2"}).sqlstate, "53300");
  EXPECT_EQ(client.exec_prepared("s", {"2"}).sqlstate, "53300");
  EXPECT_EQ(client.transaction(), 'I');
  // The transaction is not open yet, open on a standby, and open on the primary.
  for (const char* first :
       {"SET LOCAL work_mem = '5MB'", "SELECT 1", "INSERT INTO gate VALUES (1)"}) {
    SCOPED_TRACE(first);
    client.must("BEGIN");
    client.must(first);
    client.must("SAVEPOINT a");
    EXPECT_EQ(client.exec(read).sqlstate, "53300");
    EXPECT_EQ(client.exec("SELECT 2").sqlstate, "25P02");
    client.must("ROLLBACK TO a");
    client.must("SELECT 3");
    EXPECT_EQ(client.exec(read).sqlstate, "53300");
    EXPECT_EQ(client.exec("COMMIT").tag, "ROLLBACK");
  }
  EXPECT_EQ(server.value("SELECT count(*) FROM gate"), "0");
}

TEST_P(BlockedStatementTest, a_portal_may_be_read_on_but_not_begun) {
  using namespace msg;
  const std::string read = "SELECT generate_series(1, 3)";
  start({{"pool_mode", GetParam()}});
  const std::string fingerprint = fingerprint_of(read);
  RawClient client(weir->port());
  client.login();
  client.ask(query("BEGIN"));
  client.ask(parse("s", read) + bind("begun", "s") + execute("begun", 1) + sync());
  console->must("LIMIT STATEMENT " + fingerprint + " TO 0");
  EXPECT_EQ(outline(client.ask(bind("new", "s") + sync())), "2 Z:T");
  EXPECT_EQ(outline(client.ask(execute("begun", 1) + sync())), "D:2 s Z:T");
  EXPECT_EQ(outline(client.ask(execute("new", 1) + sync())), "E:53300 Z:E");
  EXPECT_EQ(outline(client.ask(query("ROLLBACK"))), "C:ROLLBACK Z:I");
}

TEST_P(BlockedStatementTest, a_pipeline_keeps_its_order_and_commits_no_part_of_a_batch) {
  using namespace msg;
  const auto run = [](const std::string& sql) {
    return parse("", sql) + bind("", "") + execute("");
  };
  const std::string insert = run("INSERT INTO gate VALUES (1)");
  start({{"pool_mode", GetParam()}});
  console->must("LIMIT STATEMENT " + fingerprint_of(kSlow) + " TO 0");
  RawClient client(weir->port());
  client.login();
  const auto outcome = [&] {
    const std::vector<Message> reply = client.read_to_ready();
    const auto error = std::ranges::find(reply, 'E', &Message::tag);
    return (error != reply.end() ? error->field('C') : "ok") + (client.closed() ? " closed" : "");
  };
  client.send(insert + msg::sync() + insert + run(kSlow) + msg::sync() + insert + msg::sync());
  for (const char* expected : {"ok", "53300", "ok"}) EXPECT_EQ(outcome(), expected);

  client.send(parse("s", kSlow) + describe('S', "s") + flush());
  client.read_to('T');
  client.send(bind("", "s") + execute("") + msg::sync());
  EXPECT_EQ(outcome(), "53300");

  client.send(query("BEGIN; SELECT 1 / 0"));
  EXPECT_EQ(outcome(), "22012");
  client.send(run("ROLLBACK") + msg::sync() + run(kSlow) + msg::sync());
  for (const char* expected : {"ok", "53300"}) EXPECT_EQ(outcome(), expected);

  client.send(insert + flush());
  client.read_to('C');
  client.send(run(kSlow) + msg::sync());
  EXPECT_EQ(outcome(), "53300 closed");
  EXPECT_EQ(server.value("SELECT count(*) FROM gate"), "2");
}

TEST_P(BlockedStatementTest, an_open_portal_can_be_read_to_its_end) {
  using namespace msg;
  const std::string rows = "SELECT generate_series(1, 3)";
  start({{"pool_mode", GetParam()}});
  const std::string fingerprint = fingerprint_of(rows);
  RawClient client(weir->port());
  client.login();
  client.ask(query("BEGIN"));
  client.ask(parse("", rows) + bind("p", "") + execute("p", 1) + msg::sync());
  console->must("LIMIT STATEMENT " + fingerprint + " TO 0");
  EXPECT_EQ(std::ranges::count(client.ask(execute("p") + msg::sync()), 'D', &Message::tag), 2);
}

TEST_P(BlockedStatementTest, commit_and_rollback_are_never_refused) {
  start({{"pool_mode", GetParam()}});
  for (const char* end : {"COMMIT", "ROLLBACK"}) {
    console->must("LIMIT STATEMENT " + fingerprint_of(end) + " TO 0");
    Connection client(weir->conninfo());
    client.must("BEGIN");
    client.must("INSERT INTO gate VALUES (1)");
    EXPECT_EQ(client.exec(end).tag, end);
  }
  EXPECT_EQ(server.value("SELECT count(*) FROM gate"), "1");
}

} // namespace
} // namespace weir::test

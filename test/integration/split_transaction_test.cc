// A transaction that reads on a standby and then writes gives the results of one server (rule 51).
#include <list>

#include "test/support/node_fixture.h"
#include "test/support/pending.h"
#include "test/support/raw_client.h"
#include "test/support/replay.h"

namespace weir::test {
namespace {

constexpr const char* kRead = "SELECT bal FROM acct WHERE id = 1";
constexpr const char* kLongRead = "SELECT pg_sleep(2.5) FROM acct";
constexpr const char* kWrite = "UPDATE acct SET bal = 6 WHERE id = 1";

class SplitTransactionTest : public NodeFixture {
protected:
  SplitTransactionTest() {
    direct_.must("CREATE TABLE acct (id int, bal int); INSERT INTO acct VALUES (1, 5)");
    cluster_.wait_replayed();
  }
  void start_pool(Settings settings = {}) {
    settings.insert({{"pool_mode", "transaction"},
                     {"causal_reads", "global"},
                     {"causal_reads_timeout", "10s"},
                     {"num_init_children", "1"}});
    start(settings);
    Connection client = connect();
    // After a write, a session uses the primary until the names of that write have been looked up.
    client.must("UPDATE acct SET bal = 5 RETURNING now() < 'infinity'");
    ASSERT_TRUE(weir_->reaches_standby(client, kRead));
  }
  Connection connect() const { return Connection(weir_->conninfo()); }
  // Opens a transaction, and returns the node of its first read.
  int begin_and_read(Connection& client, const std::string& begin = "BEGIN") {
    client.must(begin);
    return weir_->node_of(client, kRead);
  }
  bool now_precedes_the_read(Connection& client) {
    const std::string after_read = direct_.value("SELECT clock_timestamp()");
    return client.value(std::string(kWrite) + " RETURNING now() < '" + after_read + "'") == "t";
  }
  void set_idle_timeout() const {
    configure(0, "idle_in_transaction_session_timeout", "2s");
    expect_soon("the reload",
                [&] { return sql(0, "SHOW idle_in_transaction_session_timeout") == "2s"; });
  }
  std::string open_on_primary() const {
    return sql(0, "SELECT count(*) FROM pg_stat_activity WHERE state = 'idle in transaction'");
  }

  Connection direct_{cluster_.conninfo(0)};
};

TEST_F(SplitTransactionTest, now_precedes_the_reads) {
  start_pool();
  Connection client = connect();
  for (const std::string& opening : {std::string("BEGIN"), std::string("BEGIN; ") + kRead,
                                     std::string("BEGIN ISOLATION LEVEL READ COMMITTED")}) {
    EXPECT_GT(begin_and_read(client, opening), 0) << opening;
    EXPECT_TRUE(now_precedes_the_read(client)) << opening;
    client.must("COMMIT");
  }
  EXPECT_GT(begin_and_read(client), 0);
  EXPECT_GT(begin_and_read(client, "COMMIT AND CHAIN"), 0);
  EXPECT_TRUE(now_precedes_the_read(client));
  client.must("COMMIT");
  EXPECT_GT(begin_and_read(client), 0);
  client.must(std::string("COMMIT; BEGIN; ") + kRead);
  EXPECT_TRUE(now_precedes_the_read(client));
  client.must("COMMIT");
}

TEST_F(SplitTransactionTest, a_write_finds_the_row_that_was_read) {
  start_pool();
  const std::string count = "SELECT count(*) FROM acct WHERE id = 2";
  Connection canceled = connect();
  Connection client = connect();
  ASSERT_TRUE(weir_->reaches_standby(client, count));
  configure(0, "synchronous_standby_names", "absent");
  expect_soon("commits wait",
              [&] { return direct_.value("SHOW synchronous_standby_names") == "absent"; });
  // Only the checkpointer's reload makes commits wait.
  sql(0, "CHECKPOINT");
  const Pending producer(direct_, "INSERT INTO acct VALUES (2, 0)");
  expect_soon("the standbys show the row",
              [&] { return sql(1, count) == "1" && sql(2, count) == "1"; });
  ASSERT_EQ(sql(0, count), "0");

  // As asyncpg sends a new statement, and as a pipeline does.
  const std::string lock = "SELECT 1 FROM acct WHERE id = 2 FOR KEY SHARE";
  std::list<RawClient> raw;
  for (const bool flushes : {true, false}) {
    RawClient& one = raw.emplace_back(weir_->port());
    one.login();
    one.ask(msg::query("BEGIN"));
    EXPECT_EQ(one.ask(msg::query(count)).at(1).values().at(0), "1");
    if (!flushes) {
      one.send(msg::query("SHOW port") + msg::query(lock) + msg::query("COMMIT"));
      one.read_to_ready();
      continue;
    }
    one.send(msg::parse("", lock) + msg::describe('S', "") + msg::flush());
    one.read_to('T');
    one.send(msg::bind("", "") + msg::execute("") + msg::sync() + msg::query("COMMIT"));
  }
  std::list<Pending> writes;
  for (Connection* one : {&canceled, &client}) {
    one->must("BEGIN");
    EXPECT_EQ(one->value(count), "1");
    writes.emplace_back(*one, "UPDATE acct SET bal = 1 WHERE id = 2");
  }
  expect_soon("all wait", [&] {
    const std::vector<Row> rows = console("SHOW ACTIVITY").rows;
    return std::ranges::count_if(
               rows, [](auto& row) { return std::ranges::count(row, "replay") > 0; }) == 4;
  });
  EXPECT_EQ(PQrequestCancel(canceled.raw()), 1);
  EXPECT_EQ(writes.front().answer().sqlstate, "57014");
  configure(0, "synchronous_standby_names", "");
  EXPECT_EQ(writes.back().answer().tag, "UPDATE 1");
  for (RawClient& one : raw) EXPECT_TRUE(outline(one.read_to_ready()).ends_with("C:SELECT 1 Z:T"));
  EXPECT_TRUE(producer.answer().ok());
  client.must("COMMIT");
  canceled.must("ROLLBACK");
}

TEST_F(SplitTransactionTest, a_role_without_the_snapshot_functions_still_writes) {
  sql(0,
      "REVOKE EXECUTE ON FUNCTION txid_current_snapshot() FROM PUBLIC; GRANT EXECUTE ON FUNCTION txid_current_snapshot() TO weir_check");
  cluster_.wait_replayed();
  start_pool();
  Connection client = connect();
  EXPECT_GT(begin_and_read(client), 0);
  client.must(kWrite);
  EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
  expect_logged("cannot check that the primary shows the commits");
}

TEST_F(SplitTransactionTest, a_silent_standby_delays_the_write_only_until_a_timeout) {
  start_pool({{"internal_query_timeout", "3000"}});
  Connection client = connect();
  const int node = begin_and_read(client);
  ASSERT_GT(node, 0);
  cluster_.freeze(node);
  client.must(kWrite);
  EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
  cluster_.thaw(node);
}

TEST_F(SplitTransactionTest, ddl_waits_for_the_transaction_and_does_not_fail_it) {
  direct_.must("CREATE VIEW shown AS TABLE acct");
  cluster_.wait_replayed();
  start_pool();
  Connection client = connect();
  Connection migration = connect();
  for (const char* ddl :
       {"ALTER TABLE acct ADD note text", "BEGIN; LOCK shown; COMMIT", "TRUNCATE acct"}) {
    SCOPED_TRACE(ddl);
    cluster_.wait_replayed();
    ASSERT_TRUE(weir_->reaches_standby(client, kRead));
    ASSERT_GT(begin_and_read(client), 0) << "earlier DDL keeps no transaction on the primary";
    const Pending change(migration, ddl);
    expect_soon("the DDL waits",
                [&] { return sql(0, "SELECT count(*) FROM pg_locks WHERE NOT granted") == "1"; });
    EXPECT_EQ(client.exec("INSERT INTO written(v) VALUES ('late')").tag, "INSERT 0 1");
    EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
    EXPECT_TRUE(change.answer().ok());
  }
}

TEST_F(SplitTransactionTest, an_import_keeps_its_rows_while_a_migration_waits_for_it) {
  start_pool();
  Connection import = connect();
  Connection migration = connect();
  ASSERT_GT(begin_and_read(import), 0);
  const auto add_row = [&] {
    for (const char* step :
         {"SAVEPOINT s", "INSERT INTO written(v) VALUES ('counted')", "RELEASE s"})
      import.must(step);
  };
  add_row();
  import.must(kWrite);
  const Pending alter(migration, "ALTER TABLE acct ADD note text");
  expect_soon("the migration waits",
              [&] { return sql(0, "SELECT count(*) FROM pg_locks WHERE NOT granted") == "1"; });
  add_row();
  EXPECT_EQ(import.exec("COMMIT").tag, "COMMIT");
  EXPECT_TRUE(alter.answer().ok());
  EXPECT_EQ(sql(0, kCount), "2");
}

TEST_F(SplitTransactionTest, a_hint_a_pattern_or_a_setting_keeps_it_on_the_primary) {
  start_pool({{"primary_routing_query_pattern_list", "'START.*'"},
              {"[users]\npostgres", "transaction_routing=primary"}});
  Connection client = connect();
  const auto nodes = [&](Connection& one, const char* begin) {
    const std::pair both{begin_and_read(one, begin), weir_->node_of(one, kRead)};
    one.must("COMMIT");
    return both;
  };
  for (const char* begin : {"/*pgweir: primary*/ BEGIN", "/*NO LOAD BALANCE*/ BEGIN READ ONLY",
                            "/*pgweir: primary*/ BEGIN READ WRITE", "START TRANSACTION"})
    EXPECT_EQ(nodes(client, begin), std::pair(0, 0)) << begin;
  EXPECT_EQ(nodes(client, "/*pgweir: node=1*/ BEGIN"), std::pair(1, 1));
  EXPECT_EQ(nodes(client, "/*pgweir: node=2*/ BEGIN"), std::pair(2, 2));

  Connection kept(weir_->conninfo("postgres"));
  ASSERT_TRUE(weir_->reaches_standby(kept, kRead));
  EXPECT_EQ(nodes(kept, "BEGIN"), std::pair(0, 0));
  EXPECT_GT(nodes(kept, "BEGIN READ ONLY").second, 0);
}

TEST_F(SplitTransactionTest, only_a_write_or_a_lock_ends_the_reads_on_standbys) {
  start_pool();
  Connection client = connect();
  ASSERT_TRUE(weir_->reaches_standby(client, "SELECT now()"));
  EXPECT_GT(begin_and_read(client, "BEGIN READ WRITE"), 0);
  EXPECT_TRUE(now_precedes_the_read(client));
  EXPECT_EQ(weir_->node_of(client, kRead), 0);
  client.must("COMMIT");
  for (const char* statement : {"SELECT now()", "SHOW default_transaction_read_only"}) {
    EXPECT_GT(begin_and_read(client), 0);
    const std::string first = client.value(statement);
    EXPECT_GT(weir_->node_of(client, kRead), 0) << statement;
    EXPECT_EQ(client.value(statement), first);
    client.must("SELECT pg_advisory_xact_lock(1)");
    EXPECT_EQ(weir_->node_of(client, kRead), 0) << statement;
    client.must("COMMIT");
    ASSERT_TRUE(weir_->reaches_standby(client, kRead));
  }
}

TEST_F(SplitTransactionTest, a_later_read_waits_for_causal_reads_timeout) {
  start_pool();
  Connection client = connect();
  for (const int node : {1, 2}) delay_replay(cluster_, node, "300ms");
  ASSERT_GT(begin_and_read(client, "BEGIN READ ONLY"), 0);
  EXPECT_EQ(open_on_primary(), "0");
  connect().must(kWrite);
  EXPECT_GT(weir_->node_of(client, kRead), 0);
  EXPECT_EQ(client.value(kRead), "6");
  client.must("COMMIT");
}

TEST_F(SplitTransactionTest, a_cursor_needs_no_replay_after_it_was_opened) {
  start_pool({{"causal_reads_timeout", "0"}});
  Connection client = connect();
  client.must("UPDATE acct SET bal = 5"); // its later reads must see this
  int node = -1;
  expect_soon("a cursor on a standby", [&] {
    client.must("ROLLBACK");
    client.must("BEGIN READ ONLY");
    node = weir_->node_of(client, std::string("DECLARE c CURSOR FOR ") + kRead);
    return node > 0;
  });
  const PausedReplay paused(cluster_);
  connect().must(kWrite);
  EXPECT_EQ(client.value("FETCH c"), "5");
  EXPECT_TRUE(console("DETACH NODE " + std::to_string(node)).ok());
  connect().must(kWrite);
  client.must("FETCH c");
  client.must("CLOSE c");
  client.must("COMMIT");
}

TEST_F(SplitTransactionTest, a_new_default_level_of_the_primary_applies_at_once) {
  start_pool();
  Connection first = connect();
  Connection second = connect();
  configure(0, "default_transaction_isolation", "serializable");
  expect_soon("the reload",
              [&] { return direct_.value("SHOW transaction_isolation") == "serializable"; });
  EXPECT_EQ(begin_and_read(first), 0);
  EXPECT_EQ(begin_and_read(second, "BEGIN READ WRITE"), 0);
  first.must("INSERT INTO acct VALUES (1, 0)");
  second.must("INSERT INTO acct VALUES (1, 0)");
  first.must("COMMIT");
  EXPECT_EQ(second.exec("COMMIT").sqlstate, "40001");
  expect_soon("READ ONLY transactions get it too", [&] {
    Connection client = connect();
    return begin_and_read(client, "BEGIN READ ONLY") == 0;
  });
}

TEST_F(SplitTransactionTest, a_standby_with_another_default_is_reported) {
  start_pool({{"sr_check_period", "1"}});
  configure(0, "timezone", "Asia/Tokyo");
  expect_metric("warning{code=\"defaults_differ\"} 1");
  EXPECT_NE(console("SHOW WARNINGS").text().find("TimeZone"), std::string::npos);
  for (const int node : {1, 2}) configure(node, "timezone", "Asia/Tokyo");
  expect_metric("warning{code=\"defaults_differ\"} 0");
}

TEST_F(SplitTransactionTest, the_primary_does_not_end_it_during_a_long_read) {
  start_pool();
  Connection client = connect();
  ASSERT_TRUE(weir_->reaches_standby(client, "SELECT pg_sleep(0)"));
  client.must("SET idle_in_transaction_session_timeout = '1s'");
  client.must("BEGIN");
  EXPECT_GT(weir_->node_of(client, "SELECT pg_sleep(1.5) FROM acct"), 0);
  client.must(kWrite);
  EXPECT_EQ(client.value("SHOW idle_in_transaction_session_timeout"), "1s");
  client.must("COMMIT");
}

TEST_F(SplitTransactionTest, a_new_idle_timeout_of_the_server_ends_no_busy_transaction) {
  start_pool();
  Connection client = connect();
  ASSERT_TRUE(weir_->reaches_standby(client, "SELECT pg_sleep(0)"));
  set_idle_timeout();
  client.must("BEGIN");
  EXPECT_GT(weir_->node_of(client, kLongRead), 0);
  client.must(kWrite);
  EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
}

TEST_F(SplitTransactionTest, a_new_idle_timeout_of_the_server_ends_a_reader_on_a_standby) {
  start_pool();
  Connection client = connect();
  set_idle_timeout();
  EXPECT_GT(begin_and_read(client), 0);
  expect_logged("idle-in-transaction timeout");
  EXPECT_FALSE(client.exec(kRead).ok());
  EXPECT_FALSE(client.ok());
}

TEST_F(SplitTransactionTest, an_idle_timeout_on_both_servers_is_reported_once) {
  start_pool();
  RawClient client(weir_->port());
  client.login();
  for (const char* sql : {"BEGIN", "SET LOCAL idle_in_transaction_session_timeout = '2s'", kRead})
    client.ask(msg::query(sql));
  EXPECT_EQ(outline(client.read_to_ready()), "E:25P03");
  EXPECT_TRUE(client.closed());
}

TEST_F(SplitTransactionTest, an_idle_timeout_costs_no_transaction_its_standby_reads) {
  set_idle_timeout();
  start_pool();
  Connection client = connect();
  ASSERT_TRUE(weir_->reaches_standby(client, "SELECT pg_sleep(0)"));
  for (const char* begin : {"BEGIN", "BEGIN READ WRITE"}) {
    SCOPED_TRACE(begin);
    client.must(begin);
    EXPECT_GT(weir_->node_of(client, kLongRead), 0);
    EXPECT_EQ(client.value("SHOW idle_in_transaction_session_timeout"), "2s");
    EXPECT_GT(weir_->node_of(client, kLongRead), 0);
    client.must(kWrite);
    EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
  }
}

TEST_F(SplitTransactionTest, a_chained_transaction_has_its_own_time) {
  // PostgreSQL has the same parameter since version 17, and pgweir keeps one start time for both.
  start_pool({{"transaction_timeout", "3"}});
  Connection client = connect();
  client.must("BEGIN");
  for (const char* next : {"COMMIT AND CHAIN", "COMMIT; BEGIN", "ROLLBACK AND CHAIN", "COMMIT"}) {
    client.must("SELECT pg_sleep(1.1)");
    client.must(next);
  }
}

TEST_F(SplitTransactionTest, clients_take_turns_and_leave_their_connections_open) {
  start_pool({{"default_pool_size", "1"}, {"query_wait_timeout", "20"}});
  for (int i = 0; i < 30; ++i) {
    Connection client = connect();
    EXPECT_GT(begin_and_read(client), 0);
    client.must("COMMIT");
  }
  Connection reader = connect();
  Connection writer = connect();
  EXPECT_GT(begin_and_read(reader), 0);
  const Pending write(writer, kWrite);
  expect_soon("it waits", [&] {
    return console("SHOW ACTIVITY").text().find("connection") != std::string::npos;
  });
  reader.must("COMMIT");
  begin_and_read(reader);
  EXPECT_TRUE(write.answer().ok());
  reader.must("COMMIT");
}

TEST_F(SplitTransactionTest, it_waits_for_a_drained_primary_and_the_drain_waits_for_it) {
  start_pool();
  Connection open = connect();
  Connection later = connect();
  Connection report = connect();
  Connection admin(weir_->conninfo("app", "pgweir"));
  ASSERT_GT(begin_and_read(open), 0);
  const Pending drain(admin, "DRAIN NODE 0");
  expect_logged("node 0 is draining");
  later.must("BEGIN");
  const Pending read(later, kRead);
  EXPECT_GT(begin_and_read(report, "BEGIN READ ONLY"), 0);
  report.must("SELECT pg_sleep(1.2)");
  EXPECT_TRUE(drain.running());
  EXPECT_TRUE(read.running());
  open.must(kWrite);
  EXPECT_EQ(open.exec("COMMIT").tag, "COMMIT");
  ASSERT_TRUE(drain.answer().ok());
  cluster_.stop(0);
  cluster_.start(0);
  admin.must("ATTACH NODE 0");
  EXPECT_EQ(read.answer().value(), "6");
  later.must(kWrite);
  EXPECT_EQ(later.exec("COMMIT").tag, "COMMIT");
}

TEST_F(SplitTransactionTest, a_drain_gives_up_a_reader_at_its_timeout_but_no_writer) {
  start_pool();
  Connection reader = connect();
  ASSERT_GT(begin_and_read(reader), 0);
  Connection admin(weir_->conninfo("app", "pgweir"));
  admin.must("DRAIN NODE 0 TIMEOUT 1");
  EXPECT_NE(admin.notices().at(0).find("It gave up 1 transaction that had only read, whose writes "
                                       "will fail: user \"app\" in database \"app\" from "),
            std::string::npos)
      << admin.notices().at(0);
  EXPECT_EQ(reader.value(kRead), "5");
  EXPECT_EQ(reader.exec("COMMIT").tag, "COMMIT");
  admin.must("ATTACH NODE 0");
  expect_soon("the primary is back", [&] { return insert(); });
  Connection writer = connect();
  writer.must(std::string("BEGIN; ") + kWrite);
  EXPECT_FALSE(console("DRAIN NODE 0 TIMEOUT 1").ok());
  EXPECT_EQ(writer.exec("COMMIT").tag, "COMMIT");
}

TEST_F(SplitTransactionTest, a_drain_gives_up_nothing_without_a_timeout_nor_does_a_switchover) {
  start_pool({{"switchover_timeout", "1"}});
  Connection client = connect();
  ASSERT_GT(begin_and_read(client), 0);
  const Answer switchover = console("SWITCHOVER TO 1");
  EXPECT_NE(switchover.message.find("is canceled. It waited for user \"app\""), std::string::npos)
      << switchover.text();
  Connection admin(weir_->conninfo("app", "pgweir"));
  const Pending drain(admin, "DRAIN NODE 0");
  client.must(kLongRead);
  EXPECT_TRUE(drain.running());
  client.must(kWrite);
  EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
  EXPECT_TRUE(drain.answer().ok());
}

TEST_F(SplitTransactionTest, it_can_write_on_a_connection_from_before_the_promotion) {
  start_pool({{"auto_promote", "on"},
              {"synchronous_mode", "off"},
              {"backend_promote_priority2", "0"},
              {"primary_weight", "1"}});
  Connection client = connect();
  const std::string read = std::string("/*pgweir: node=1*/ ") + kRead;
  ASSERT_TRUE(weir_->reaches_standby(client, read));
  cluster_.wait_replayed();
  cluster_.stop(0);
  expect_logged("failover complete");
  // Another user's read looks up the table again, so the client's connection stays unused.
  Connection other(weir_->conninfo("postgres"));
  expect_soon("a read on the standby", [&] { return weir_->node_of(other, kRead) == 2; });
  client.must("BEGIN");
  ASSERT_EQ(weir_->node_of(client, read), 1);
  client.must(kWrite);
  EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
}

TEST_F(SplitTransactionTest, a_switchover_waits_for_a_transaction_that_has_read) {
  start_pool({{"backend_weight1", "0"}});
  Connection client = connect();
  Connection admin(weir_->conninfo("app", "pgweir"));
  ASSERT_EQ(begin_and_read(client), 2);
  const Pending switchover(admin, "SWITCHOVER TO 1 TIMEOUT 60");
  expect_logged("writes are waiting for node 0 to become idle"); // after a second
  client.must(kWrite);
  EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
  EXPECT_TRUE(switchover.answer().ok());
  EXPECT_EQ(sql(1, kRead), "6");
}

TEST_F(SplitTransactionTest, a_transaction_that_has_only_set_a_parameter_survives_a_switchover) {
  start_pool({{"backend_weight2", "0"}});
  Connection holder = connect();
  Connection before = connect();
  Connection during = connect();
  Connection admin(weir_->conninfo("app", "pgweir"));
  const char* const set = "SELECT set_config('app.tenant', '7', true)";
  for (const char* sql : {"BEGIN", set, kRead, kWrite, "COMMIT"}) before.must(sql); // the first use
  expect_soon("it needs no primary", [&] {
    before.must("ROLLBACK");
    before.must("BEGIN");
    return weir_->node_of(before, set) == 1 &&
           sql(0, "SELECT count(*) FROM pg_stat_activity WHERE state = 'idle in transaction'") ==
               "0";
  });
  ASSERT_EQ(begin_and_read(holder), 1);
  const Pending switchover(admin, "SWITCHOVER TO 1 TIMEOUT 60");
  expect_logged("writes are waiting for node 0 to become idle");
  during.must("BEGIN");
  const Pending setting(during, set);
  holder.must("COMMIT");
  EXPECT_TRUE(switchover.answer().ok());
  EXPECT_TRUE(setting.answer().ok());
  for (Connection* client : {&before, &during}) {
    client->must(kRead);
    client->must(kWrite);
    EXPECT_EQ(client->value("SHOW app.tenant"), "7");
    EXPECT_EQ(client->exec("COMMIT").tag, "COMMIT");
  }
}

TEST_F(SplitTransactionTest, a_primary_that_is_slow_at_logins_still_opens_transactions) {
  start_pool({{"health_check_timeout", "3"}, {"connect_timeout", "1000"}});
  Connection client = connect();
  const pid_t postmaster =
      std::stoi(sql(0, "SELECT split_part(pg_read_file('postmaster.pid'), chr(10), 1)"));
  ::kill(postmaster, SIGSTOP);
  expect_reason(0, "refuses new connections");
  EXPECT_GT(begin_and_read(client), 0);
  EXPECT_EQ(client.exec(kWrite).tag, "UPDATE 1");
  EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
  ::kill(postmaster, SIGCONT);
}

TEST_F(SplitTransactionTest, it_outlasts_a_stall_of_the_primary) {
  start_pool({{"health_check_timeout", "1"}, {"internal_query_timeout", "30s"}});
  Connection reader = connect();
  Connection writer = connect();
  ASSERT_GT(begin_and_read(reader), 0);
  writer.must("BEGIN; INSERT INTO written(v) VALUES ('counted')");
  cluster_.freeze(0);
  const Pending commit(writer, "COMMIT");
  expect_soon("it is down", [&] { return is_down(*weir_, 0); });
  cluster_.thaw(0);
  EXPECT_EQ(commit.answer().tag, "COMMIT");
  reader.must(kWrite);
  EXPECT_EQ(reader.exec("COMMIT").tag, "COMMIT");
}

TEST_F(SplitTransactionTest, it_waits_for_the_next_primary) {
  start_pool({{"backend_weight1", "0"}});
  Connection client = connect();
  cluster_.stop(0);
  expect_soon("no primary", [&] { return is_down(*weir_, 0); });
  client.must("BEGIN");
  const Pending read(client, kRead);
  expect_soon("it waits", [&] {
    return std::ranges::any_of(console("SHOW ACTIVITY").rows,
                               [](auto& row) { return std::ranges::count(row, "primary") > 0; });
  });
  cluster_.promote(1);
  EXPECT_EQ(read.answer().value(), "5");
  client.must(kWrite);
  EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
}

class AbandonedReaderTest
    : public SplitTransactionTest,
      public testing::WithParamInterface<std::pair<const char*, const char*>> {};
// transaction_outage_timeout, and the TIMEOUT of the switchover.
INSTANTIATE_TEST_SUITE_P(Timeouts, AbandonedReaderTest,
                         testing::Values(std::pair("30s", "2"), std::pair("0", "600")),
                         [](const auto& one) { return std::string("outage_") + one.param.first; });

TEST_P(AbandonedReaderTest, it_survives_a_switchover_and_cannot_make_it_fail) {
  start_pool({{"backend_weight1", "0"}, {"transaction_outage_timeout", GetParam().first}});
  Connection reader = connect();
  Connection writer = connect();
  EXPECT_EQ(begin_and_read(reader), 2);
  EXPECT_EQ(begin_and_read(writer), 2);
  const Answer switched = console(std::string("SWITCHOVER TO 1 TIMEOUT ") + GetParam().second);
  ASSERT_TRUE(switched.ok()) << switched.text();
  EXPECT_EQ(reader.value(kRead), "5");
  EXPECT_EQ(reader.exec("COMMIT").tag, "COMMIT");
  EXPECT_FALSE(writer.exec(kWrite).ok());
  EXPECT_FALSE(writer.ok());
  Connection again = connect();
  begin_and_read(again);
  again.must(kWrite);
  EXPECT_EQ(again.exec("COMMIT").tag, "COMMIT");
}

class LongOutageTest : public SplitTransactionTest,
                       public testing::WithParamInterface<const char*> {};
INSTANTIATE_TEST_SUITE_P(Timeouts, LongOutageTest,
                         testing::Values("transaction_outage_timeout", "query_wait_timeout"),
                         [](const auto& one) { return std::string(one.param); });

TEST_P(LongOutageTest, it_reads_without_a_primary_and_cannot_write_later) {
  start_pool({{"causal_reads", "session"},
              {"causal_reads_outage_timeout", "0"},
              {"auto_failback", "on"},
              {GetParam(), "2s"}});
  Connection before = connect();
  Connection during = connect();
  EXPECT_GT(begin_and_read(before), 0);
  cluster_.stop(0);
  EXPECT_EQ(before.value(kRead), "5");
  EXPECT_EQ(before.exec("COMMIT").tag, "COMMIT");
  EXPECT_GT(begin_and_read(during), 0);
  cluster_.promote(1);
  expect_soon("a new primary", [&] { return insert(); });
  EXPECT_FALSE(during.exec(kWrite).ok());
  EXPECT_FALSE(during.ok());
}

} // namespace
} // namespace weir::test

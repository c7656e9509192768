// A session on a standby blocks its replay. max_standby_streaming_delay is -1 here, so whatever
// waited for that session would wait for ever.
#include "test/support/node_fixture.h"
#include "test/support/pending.h"

namespace weir::test {
namespace {

constexpr const char* kRead = "SELECT v FROM plain WHERE id = 1";
constexpr const char* kMigration = "ALTER TABLE plain ADD note text";

class BlockedReplayTest : public NodeFixture {
protected:
  BlockedReplayTest() {
    for (const int node : {1, 2}) configure(node, "max_standby_streaming_delay", "-1");
    cluster_.wait_streaming();
  }
  Connection warm_client() const {
    Connection client(weir_->conninfo());
    EXPECT_TRUE(weir_->reaches_standby(client, kRead));
    return client;
  }
  // A direct session that holds a lock on the table.
  Connection begin_report(int node, const std::string& user = "app") const {
    Connection report(cluster_.conninfo(node, user) + " application_name=report");
    report.must(std::string("BEGIN ISOLATION LEVEL REPEATABLE READ; ") + kRead);
    return report;
  }
  void expect_blocked(int node) const {
    expect_reason(node, "its replay waits for server process");
    expect_reason(node, "application \"report\"");
  }
  // On node 1. Its startup process is one of them.
  void expect_lock_waiters(int count) const {
    expect_soon(std::to_string(count) + " waiting processes", [&] {
      return sql(1, "SELECT count(*) FROM pg_locks WHERE NOT granted") == std::to_string(count);
    });
  }
  bool is_writable(int node) const { return sql(node, "SELECT pg_is_in_recovery()") == "f"; }
  void lose_primary() {
    expect_soon("the standbys have the WAL", [&] {
      return sql(0, "SELECT count(*) FROM pg_stat_replication "
                    "WHERE flush_lsn = pg_current_wal_flush_lsn()") == "2";
    });
    cluster_.kill_hard(0);
  }
  // A role with the privileges that init grants. It cannot terminate a superuser's session.
  Settings without_superuser() const {
    sql(0,
        "CREATE ROLE promoter LOGIN REPLICATION IN ROLE pg_monitor, pg_signal_backend; "
        "GRANT ALTER SYSTEM ON PARAMETER primary_conninfo, default_transaction_read_only TO promoter");
    Connection(cluster_.conninfo(0, "postgres", "postgres"))
        .must("GRANT EXECUTE ON FUNCTION pg_promote, pg_reload_conf TO promoter");
    cluster_.wait_replayed();
    return {{"recovery_user", "promoter"},
            {"recovery_database", "postgres"},
            {"auto_promote", "on"},
            {"synchronous_mode", "off"}};
  }
};

TEST_F(BlockedReplayTest, a_migration_waits_on_the_primary_for_an_idle_split_transaction) {
  start();
  Connection client = warm_client();
  for (const char* sql : {"SET work_mem = '5MB'", "BEGIN", "SET LOCAL lock_timeout = '7min'",
                          "SET statement_timeout = '8min'", "SAVEPOINT s"})
    client.must(sql);
  const int node = weir_->node_of(client, kRead);
  ASSERT_GT(node, 0);
  Connection migration(cluster_.conninfo(0));
  const Pending alter(migration, kMigration);
  expect_soon("the migration waits",
              [&] { return sql(0, "SELECT count(*) FROM pg_locks WHERE NOT granted") == "1"; });
  cluster_.wait_replayed();
  EXPECT_EQ(weir_->node_of(client, kRead), node);
  const std::string settings =
      "SELECT current_setting('work_mem') || current_setting('lock_timeout') || "
      "current_setting('statement_timeout')";
  EXPECT_EQ(client.value(settings), "5MB7min8min");
  client.must("ROLLBACK TO s");
  EXPECT_EQ(client.exec("UPDATE plain SET v = v WHERE id = 1").tag, "UPDATE 1");
  EXPECT_EQ(client.value(settings), "5MB7min8min");
  EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
  EXPECT_TRUE(alter.answer().ok());
}

TEST_F(BlockedReplayTest, an_idle_read_only_transaction_keeps_its_locks) {
  start({{"backend_weight2", "0"}});
  Connection client = warm_client();
  client.must("BEGIN READ ONLY");
  ASSERT_EQ(weir_->node_of(client, kRead), 1);
  sql(0, "BEGIN; LOCK plain; TRUNCATE plain CASCADE; COMMIT; SELECT 1");
  expect_reason(1, "its replay waits for server process");
  // The standby cannot show that commit while the transaction is open.
  EXPECT_EQ(client.value("SELECT count(*) FROM plain"), "0");
}

TEST_F(BlockedReplayTest, waiting_and_new_reads_leave_the_standby_until_it_replays) {
  start({{"backend_weight2", "0"}});
  Connection single = warm_client();
  Connection prepared = warm_client();
  Connection in_transaction = warm_client();
  Connection report = begin_report(1);
  in_transaction.must("BEGIN READ ONLY; SELECT count(*) FROM written");
  sql(0, kMigration);
  expect_lock_waiters(1);
  const Pending first(single, kRead);
  const Pending second(in_transaction, kRead);
  EXPECT_EQ(to_answer(ResultPtr(PQexecParams(prepared.raw(), kRead, 0, nullptr, nullptr, nullptr,
                                             nullptr, 0))
                          .get())
                .value(),
            "row 1");
  EXPECT_EQ(first.answer().value(), "row 1");
  EXPECT_EQ(second.answer().value(), "row 1");
  in_transaction.must("COMMIT");
  expect_blocked(1);
  expect_soon("the problem", [&] { return http_.replies("/api/v1/status", "replay_blocked"); });
  EXPECT_EQ(weir_->node_of(single, kRead), 0);
  expect_lock_waiters(1);
  report.must("COMMIT");
  expect_soon("the reads return", [&] { return weir_->node_of(single, kRead) == 1; });
}

TEST_F(BlockedReplayTest, the_setting_keeps_the_reads_there) {
  // A strict read would leave the standby because it lacks a commit.
  start({{"backend_weight2", "0"}, {"avoid_blocked_standbys", "off"}, {"causal_reads", "global"}});
  Connection client = warm_client();
  Connection report = begin_report(1);
  // A change of the table could send the read to the primary for another reason.
  sql(0, "BEGIN; LOCK plain; COMMIT; SELECT 1");
  expect_lock_waiters(1);
  const Pending waiting(client, kRead);
  expect_lock_waiters(2);
  report.must("SELECT pg_sleep(2)");
  EXPECT_TRUE(waiting.running());
  EXPECT_EQ(shown(*weir_, 1, "reason"), "");
  report.must("COMMIT");
  EXPECT_EQ(waiting.answer().value(), "row 1");
}

TEST_F(BlockedReplayTest, a_failover_ends_only_the_report_on_its_candidate) {
  for (const int node : {1, 2}) configure(node, "hot_standby_feedback", "off");
  start(without_superuser());
  expect_soon("no feedback",
              [&] { return sql(0, "SELECT count(backend_xmin) FROM pg_stat_replication") == "0"; });
  std::array reports{begin_report(1), begin_report(2)};
  sql(0, "UPDATE plain SET v = v");
  sql(0, "VACUUM plain");
  for (const int node : {1, 2}) expect_blocked(node);
  lose_primary();
  expect_soon("writes", [&] { return insert(); });
  expect_logged("terminated server process");
  const std::size_t promoted = is_writable(1) ? 0 : 1;
  EXPECT_FALSE(reports.at(promoted).exec(kRead).ok());
  EXPECT_EQ(reports.at(1 - promoted).value(kRead), "row 1");
}

TEST_F(BlockedReplayTest, a_report_that_cannot_be_ended_is_named_and_nothing_else_is_promoted) {
  Settings settings = without_superuser();
  settings.insert({{"promote_timeout", "1"}, {"backend_promote_priority1", "2"}});
  start(settings);
  std::array reports{begin_report(1, "postgres"), begin_report(2, "postgres")};
  sql(0, kMigration);
  expect_blocked(1);
  lose_primary();
  expect_soon("the status", [&] {
    return http_.replies("/api/v1/status", "which pgweir's role may not terminate");
  });
  expect_logged("node 1 has not become the primary within promote_timeout");
  reports[1].must("SELECT pg_sleep(1.5); COMMIT");
  reports[0].must("COMMIT");
  expect_soon("writes", [&] { return insert(); });
  expect_logged("failover complete");
  EXPECT_TRUE(is_writable(1));
  EXPECT_FALSE(is_writable(2));
  EXPECT_FALSE(weir_->logged("FORCE"));
}

TEST_F(BlockedReplayTest, a_switchover_ends_the_reports_and_runs_its_own_clients_reads_again) {
  start({{"backend_weight2", "0"}});
  // The read sleeps unless it sees the row that comes with the migration.
  sql(0,
      "CREATE FUNCTION standby_pause() RETURNS float8 LANGUAGE sql STABLE AS "
      "'SELECT CASE WHEN EXISTS (SELECT FROM written WHERE v = ''counted'') THEN 0 ELSE 600 END'");
  cluster_.wait_replayed();
  Connection client = warm_client();
  const std::string slow = "SELECT v FROM plain, pg_sleep(standby_pause() * ";
  ASSERT_TRUE(weir_->reaches_standby(client, slow + "0) WHERE id = 1"));
  const Pending own(client, slow + "1) WHERE id = 1");
  expect_soon("it runs", [&] {
    return sql(1, "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") == "1";
  });
  Connection report = begin_report(2);
  sql(0, std::string(kMigration) + "; INSERT INTO written(v) VALUES ('counted')");
  const Answer answer = console("SWITCHOVER TO 1 TIMEOUT 3600");
  EXPECT_TRUE(answer.ok()) << answer.text();
  EXPECT_EQ(own.answer().value(), "row 1");
  EXPECT_FALSE(report.exec(kRead).ok());
}

TEST_F(BlockedReplayTest, a_canceled_switchover_names_the_report) {
  start(without_superuser());
  const Connection report = begin_report(1, "postgres");
  sql(0, kMigration);
  expect_blocked(1);
  const std::string error = console("SWITCHOVER TO 1 TIMEOUT 3600").message;
  EXPECT_NE(error.find("application \"report\"), which pgweir's role may not terminate"),
            std::string::npos)
      << error;
  EXPECT_TRUE(insert());
}

TEST_F(BlockedReplayTest, so_does_one_whose_commits_would_wait_for_the_other_standby) {
  Settings settings = without_superuser();
  sql(0, "GRANT ALTER SYSTEM ON PARAMETER synchronous_standby_names TO promoter");
  settings["synchronous_mode"] = "on";
  start(settings);
  expect_metric("failover_armed 1");
  const Connection report = begin_report(2, "postgres");
  sql(0, kMigration);
  expect_blocked(2);
  const std::string error = console("SWITCHOVER TO 1 TIMEOUT 3600").message;
  EXPECT_NE(error.find("canceled, because the replay of node 2 waits for"), std::string::npos)
      << error;
  EXPECT_TRUE(insert());
  EXPECT_FALSE(is_writable(1));
}

} // namespace
} // namespace weir::test

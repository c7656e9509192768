// Servers that answer every check, but cannot replay or cannot write (rule 59).
#include <csignal>
#include <optional>
#include <string>

#include "test/support/pending.h"
#include "test/support/provoked_events.h"
#include "test/support/replication_fixture.h"
#include "test/support/stalled_storage.h"

namespace weir::test {
namespace {

class ServerProgressTest : public ReplicationFixture {
protected:
  void start_synchronous() {
    start({{"synchronous_mode", "on"}, {"auto_promote", "on"}, {"backend_promote_priority1", "2"}});
    expect_stored("n1 n2");
  }
  void restart_with_more_locks(int node) {
    configure(node, "max_locks_per_transaction", "100");
    notice_of("DRAIN NODE " + std::to_string(node));
    cluster_.stop(node);
    cluster_.start(node);
    notice_of("ATTACH NODE " + std::to_string(node));
  }

  static constexpr const char* kCause = "its max_locks_per_transaction is 64";
};

TEST_F(ServerProgressTest, a_standby_that_cannot_replay_is_neither_listed_nor_promoted) {
  start_synchronous();
  for (const int node : {2, 0}) restart_with_more_locks(node);
  expect_status("warnings", std::string("node 1 cannot replay, because ") + kCause);
  EXPECT_FALSE(has_text(failover_status(*weir_, "warnings"), "pg_wal_replay_resume"));
  EXPECT_FALSE(console("SWITCHOVER TO 1").ok());
  expect_stored("n2");
  expect_status("automatic_promotion", "armed");
  ASSERT_TRUE(insert());
  cluster_.kill_hard(0);
  expect_logged("node 2 has replaced node 0");
  EXPECT_EQ(sql(2, kCount), "1");
  EXPECT_TRUE(is_standby(1));
}

TEST_F(ServerProgressTest, failover_is_blocked_until_a_standby_has_the_primarys_parameters) {
  start_synchronous();
  restart_with_more_locks(0);
  expect_status("detail", kCause);
  expect_status("automatic_promotion", "blocked");
  EXPECT_TRUE(has_text(doctor(), std::string("node 1 cannot replay, because ") + kCause));
  restart_with_more_locks(1);
  expect_status("automatic_promotion", "armed");
  notice_of("PAUSE FAILOVER");
  cluster_.kill_hard(0);
  expect_soon("the refusal",
              [&] { return bool(has_text(console("PROMOTE NODE 2").message, kCause)); });
}

TEST_F(ServerProgressTest, an_operator_can_promote_a_paused_standby_of_an_unknown_primary) {
  sql(1, "SELECT pg_wal_replay_pause()");
  cluster_.stop(0);
  start({{"auto_promote", "off"}});
  expect_soon("the promotion", [&] { return console("PROMOTE NODE 1").ok(); });
  EXPECT_FALSE(is_standby(1));
}

TEST_F(ServerProgressTest, a_candidate_that_fails_does_not_block_the_next) {
  start_synchronous();
  ASSERT_TRUE(insert());
  cluster_.wait_replayed();
  // The promotion of node 1 cannot finish.
  const std::string startup =
      sql(1, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'");
  ::kill(std::stoi(startup), SIGSTOP);
  cluster_.kill_hard(0);
  expect_soon("node 1 is told to promote", [&] {
    return sql(1, "SELECT (pg_stat_file('promote', true)).size IS NOT NULL") == "t";
  });
  cluster_.kill_hard(1);
  expect_logged("node 2 has replaced node 0");
  EXPECT_EQ(sql(2, kCount), "1");
}

TEST_F(ServerProgressTest, commits_that_wait_for_stalled_storage_are_reported) {
  start({{"auto_promote", "on"}, {"synchronous_mode", "off"}});
  expect_metric("commits_blocked 0");
  EXPECT_TRUE(has_text(console("PROMOTE NODE 1 FORCE").message, "use SWITCHOVER"));
  Connection client(weir_->conninfo());
  std::optional<StalledStorage> stall(std::in_place, cluster_.conninfo(0, "postgres"));
  const Pending write(client, "INSERT INTO written(v) VALUES ('counted')");
  expect_metric("commits_blocked 1");
  expect_logged("replace the primary with PROMOTE NODE");
  stall.reset();
  expect_metric("commits_blocked 0");
  EXPECT_TRUE(write.answer().ok());
  EXPECT_FALSE(weir_->logged("promoting node"));
}

TEST_F(ServerProgressTest, an_operator_replaces_a_stalled_primary) {
  start_synchronous();
  ASSERT_TRUE(insert());
  cluster_.wait_replayed();
  Connection client(weir_->conninfo());
  const StalledStorage stall(cluster_.conninfo(0, "postgres"));
  const Pending write(client, "INSERT INTO written(v) VALUES ('in doubt')");
  expect_metric("commits_blocked 1");
  provoke("@outage");
  notice_of("PROMOTE NODE 2");
  EXPECT_FALSE(write.answer().ok());
  ASSERT_TRUE(insert());
  EXPECT_EQ(sql(2, kCount), "2");
  expect_stored("n1");
}

// After a change of the list, pgweir writes a WAL record. That statement outlasts its connection.
TEST_F(ServerProgressTest, a_stall_during_a_change_of_the_list_keeps_the_proof) {
  start_synchronous();
  cluster_.stop(2);
  expect_stored("n1");
  ASSERT_TRUE(insert());
  const StalledStorage stall(cluster_.conninfo(0, "postgres"));
  cluster_.start(2);
  expect_stored("n1 n2");
  expect_value(0,
               "SELECT count(*) FROM pg_stat_activity WHERE query LIKE '%pg_try_advisory_lock%' "
               "AND state = 'idle' AND state_change > backend_start + interval '1 s'",
               "1");
  ASSERT_EQ(stored_standbys(*weir_), "n1 n2");
  expect_metric("commits_blocked 1");
  provoke("@outage");
  notice_of("PROMOTE NODE 1");
  ASSERT_TRUE(insert());
  EXPECT_EQ(sql(1, kCount), "2");
}

TEST_F(ServerProgressTest, promote_stall_timeout_replaces_a_stalled_primary) {
  start({{"auto_promote", "on"}, {"synchronous_mode", "off"}, {"promote_stall_timeout", "1"}});
  ASSERT_TRUE(insert());
  cluster_.wait_replayed();
  provoke("@outage");
  const StalledStorage stall(cluster_.conninfo(0, "postgres"));
  expect_logged("its storage has stalled");
  expect_logged("has replaced node 0");
  ASSERT_TRUE(insert());
  EXPECT_EQ(count(), "2");
}

TEST_F(ServerProgressTest, an_invalidated_logical_slot_is_reported) {
  start({{"auto_promote", "on"}, {"synchronous_mode", "off"}});
  EXPECT_TRUE(has_text(doctor(), "node 0: has no limit on the WAL"));
  sql(0, "SELECT pg_create_logical_replication_slot('cdc', 'pgoutput')");
  configure(0, "wal_keep_size", "0");
  configure(0, "max_slot_wal_keep_size", "0");
  expect_soon("the slot is lost", [&] {
    sql(0, "SELECT pg_logical_emit_message(true, '', ''), pg_switch_wal()");
    cluster_.wait_replayed();
    sql(0, "CHECKPOINT");
    return sql(0, "SELECT wal_status FROM pg_replication_slots WHERE slot_name = 'cdc'") == "lost";
  });
  expect_status("warnings", "slots are invalidated: cdc");
  const std::string report = doctor();
  EXPECT_TRUE(has_text(report, "slots are invalidated: cdc"));
  EXPECT_FALSE(has_text(report, "node 0: has no limit on the WAL"));
  sql(0, "SELECT pg_drop_replication_slot('cdc')");
  expect_soon("the warning ends",
              [&] { return !has_text(failover_status(*weir_, "warnings"), "invalidated"); });
}

TEST_F(ServerProgressTest, a_replaced_primary_is_attached_only_as_a_standby) {
  start();
  notice_of("SWITCHOVER TO 1");
  EXPECT_TRUE(has_text(console("ATTACH NODE 0").message, "pgweir rejoin"));
  EXPECT_FALSE(weir_->logged("is attached"));
  cluster_.stop(0);
  cluster_.rebuild(0, 1);
  notice_of("ATTACH NODE 0");
  expect_soon("it serves", [&] { return shown(*weir_, 0, "status") == "up"; });
}

} // namespace
} // namespace weir::test

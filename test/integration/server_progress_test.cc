// Servers that answer every check, but cannot replay or cannot write (rule 59).
#include <csignal>
#include <string>

#include "test/support/pending.h"
#include "test/support/replication_fixture.h"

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
  restart_with_more_locks(1);
  expect_status("automatic_promotion", "armed");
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
  configure(0, "fsync", "on");
  start();
  expect_metric("commits_blocked 0");
  // A process holds the lock for writing WAL during its commit_delay. Stopped there, it is like one
  // whose disk does not answer.
  Connection holder(cluster_.conninfo(0, "postgres"));
  holder.must("SET commit_delay = 100000; SET commit_siblings = 0");
  const int pid = PQbackendPID(holder.raw());
  const Pending commits(holder, "DO $$BEGIN LOOP INSERT INTO written(v) VALUES ('x'); COMMIT; "
                                "END LOOP; END$$");
  Connection client(weir_->conninfo());
  const Pending writes(client, "DO $$BEGIN WHILE NOT EXISTS (SELECT FROM written WHERE v = 'end') "
                               "LOOP INSERT INTO written(v) VALUES ('y'); COMMIT; END LOOP; END$$");
  const std::string holds = "SELECT bool_and(CASE WHEN pid = " + std::to_string(pid) +
                            " THEN coalesce(wait_event, 'CommitDelay') = 'CommitDelay' ELSE "
                            "coalesce(lower(wait_event) = 'walwrite', false) END) AND count(*) = 2 "
                            "FROM pg_stat_activity WHERE query LIKE 'DO %'";
  expect_soon("the holder is stopped in its delay", [&] {
    if (sql(0, holds) != "t") return false;
    ::kill(pid, SIGSTOP);
    if (sql(0, holds) == "t") return true;
    ::kill(pid, SIGCONT);
    return false;
  });
  expect_metric("commits_blocked 1");
  expect_logged("they wait for the disk");
  ::kill(pid, SIGCONT);
  expect_metric("commits_blocked 0");
  sql(0, "SELECT pg_cancel_backend(" + std::to_string(pid) + ")");
  sql(0, "INSERT INTO written(v) VALUES ('end')");
  EXPECT_TRUE(writes.answer().ok());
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

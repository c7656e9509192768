// `pgweir rejoin` on real servers, with a role that is not a superuser.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "test/support/rejoin_fixture.h"

namespace weir::test {
namespace {

using namespace rejoining;

TEST(RejoinRefusalTest, leaves_a_healthy_cluster_and_other_directories_alone) {
  const Cluster& cluster = Cluster::shared();
  const std::string servers = servers_of(cluster) + " user=postgres";
  const std::string primary = cluster.socket_folder() + "/n0";
  const std::string standby = cluster.socket_folder() + "/n1";
  const std::string before = read_file(primary + "/postmaster.pid");
  EXPECT_TRUE(ends(run(rejoin_command(primary, servers)), 2, "is the current primary"));
  EXPECT_TRUE(ends(run(rejoin_command(primary, servers, {"--primary", "127.0.0.1"})), 2, "itself"));
  EXPECT_TRUE(ends(run(rejoin_command(standby, servers)), 0, "already a standby"));
  EXPECT_EQ(read_file(primary + "/postmaster.pid"), before);

  const std::string folder = make_folder("rejoin");
  const std::string only_standby =
      "host=127.0.0.1 user=postgres port=" + std::to_string(cluster.port(2));
  EXPECT_TRUE(ends(run(rejoin_command(folder + "/new", only_standby, {"-n"})), 0,
                   "primary: 127.0.0.1:" + std::to_string(cluster.port(0))));
  const Pgweir proxy(cluster);
  EXPECT_TRUE(ends(run(rejoin_command(folder, proxy.conninfo("postgres"))), 2, "is a proxy"));
  EXPECT_TRUE(fs::is_empty(folder));
  write_file(folder + "/letters", "");
  EXPECT_TRUE(ends(run(rejoin_command(folder, servers)), 2,
                   "is not empty and is not a PostgreSQL data directory"));
  remove_folder(folder);
}

class RejoinTest : public RejoinFixture {};

TEST_F(RejoinTest, rewinds_a_running_primary_after_a_switchover) {
  allow_rewind();
  sql(0, "ALTER SYSTEM SET wal_keep_size = 0");
  sql(0, "ALTER SYSTEM SET work_mem = '7MB'");
  sql(0, "SELECT pg_reload_conf(), pg_switch_wal()");
  cluster_.wait_replayed();
  cluster_.stop(2);
  cluster_.promote(1);
  sql(0, "ALTER SYSTEM SET default_transaction_read_only = on");
  sql(0, "SELECT pg_reload_conf()");
  sql(1, "INSERT INTO events VALUES ('new')");

  const std::string settings = read_file(data(0) + "/postgresql.auto.conf");
  EXPECT_TRUE(ends(rejoin(0, {"--dry-run"}), 0, "nothing was changed"));
  EXPECT_EQ(read_file(data(0) + "/postgresql.auto.conf"), settings);
  EXPECT_FALSE(fs::exists(data(0) + "/standby.signal"));
  EXPECT_EQ(sql(1, "SELECT count(*) FROM pg_replication_slots"), "0");

  const Output output = rejoin(0);
  ASSERT_TRUE(ends(output, 0, "running pg_rewind"));
  EXPECT_EQ(output.out.find("pg_basebackup"), std::string::npos) << output.out;
  expect_follows(0, "new");
  EXPECT_EQ(sql(0, "SELECT current_setting('work_mem') || current_setting('wal_keep_size')"),
            "7MB0");
  EXPECT_EQ(sql(1, "SELECT application_name FROM pg_stat_replication"), "n0");
  EXPECT_TRUE(kept().empty());
  // A standby that still points to the old primary needs no copy.
  ASSERT_TRUE(ends(rejoin(2), 0, "method: no copy"));
  expect_follows(2, "new");
}

TEST_F(RejoinTest, before_start_rewinds_a_crashed_primary_and_keeps_its_rows) {
  allow_rewind();
  fail_over();
  // The new primary is idle at the start of a WAL segment, and lacks its synchronous standby.
  sql(1, "ALTER SYSTEM SET synchronous_standby_names = 'n0'");
  sql(1, "SELECT pg_reload_conf()");
  sql(1, "CHECKPOINT");
  const pid_t writer = std::stoi(
      sql(1, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'background writer'"));
  ::kill(writer, SIGSTOP);
  sql(1, "SELECT pg_switch_wal()");
  ASSERT_TRUE(ends(rejoin(0, {"--before-start"}), 0, "running pg_rewind"));
  EXPECT_FALSE(cluster_.answers(0));
  EXPECT_TRUE(ends(rejoin(0, {"--before-start"}), 0, "this server is a standby"));
  cluster_.start(0);
  ::kill(writer, SIGCONT);
  expect_follows(0, "new");
  expect_kept_row();
  // The new primary starts whether or not another server answers.
  cluster_.stop(1);
  EXPECT_TRUE(ends(rejoin(1, {"--before-start"}), 0, "is the current primary"));
  cluster_.stop(0);
  EXPECT_TRUE(ends(rejoin(1, {"--before-start", "--wait", "0"}), 0, "no other server answers"));
  EXPECT_FALSE(fs::exists(data(1) + "/standby.signal"));
}

TEST_F(RejoinTest, finishes_a_copy_that_was_killed) {
  fail_over();
  // pg_basebackup waits for a checkpoint, so it cannot finish while the checkpointer is stopped.
  const pid_t checkpointer =
      std::stoi(sql(1, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"));
  ::kill(checkpointer, SIGSTOP);
  SpawnOptions first = command(0, {"--full-copy"});
  first.output = cluster_.socket_folder() + "/first";
  ChildProcess running(first);
  expect_soon("the copy begins", [&] { return fs::exists(data(0) + "/pgweir_rejoin/new"); });
  EXPECT_TRUE(ends(rejoin(0), 2, "another pgweir rejoin is running"));
  running.kill_and_reap();
  ::kill(checkpointer, SIGCONT);
  EXPECT_NE(pg_ctl(data(0), {"start", "-l", first.output}).code, 0);

  ASSERT_TRUE(ends(rejoin(0), 0, "an earlier run was interrupted"));
  expect_follows(0, "new");
  EXPECT_EQ(sql(1, "SELECT count(*) FROM pg_replication_slots WHERE restart_lsn IS NOT NULL"), "1");
  expect_kept_row();
}

TEST_F(RejoinTest, a_standby_that_was_promoted_by_mistake_rejoins_only_when_told) {
  cluster_.promote(1);
  sql(1, "INSERT INTO events VALUES ('lost')");
  sql(0, "INSERT INTO events VALUES ('real')");
  EXPECT_TRUE(ends(rejoin(0), 2, "may have been promoted by mistake"));
  EXPECT_TRUE(ends(rejoin(1), 2, "--primary " + address(0)));
  ASSERT_TRUE(ends(rejoin(1, {"--primary", address(0)}), 0, "streams from " + address(0)));
  expect_follows(1, "real");
  expect_kept_row();
}

} // namespace
} // namespace weir::test

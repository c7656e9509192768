// The timer and the drop-in leave alone what an operator has done to a server (rule 64).
#include <gtest/gtest.h>
#include <sched.h>
#include <sys/mount.h>

#include <fstream>

#include "test/support/rejoin_fixture.h"

namespace weir::test {
namespace {

using namespace rejoining;

constexpr const char* kOtherWal = "as after the restore of a backup, so it is left alone";

// The operator works on node 2.
class RejoinManualWorkTest : public RejoinFixture {
protected:
  std::string backup() const { return cluster_.socket_folder() + "/backup"; }
  void take_backup(int node) const {
    const Output taken =
        run({.argv = {postgres_bin() + "/pg_basebackup", "-D", backup(), "-c", "fast", "--no-sync",
                      "-d", cluster_.conninfo(node, "postgres")}});
    EXPECT_EQ(taken.code, 0) << taken.out;
  }
  void restore_backup() const {
    remove_folder(data(2));
    fs::rename(backup(), data(2));
  }
  void write_and_fail_over() {
    sql(0, "CREATE TABLE later AS SELECT generate_series(1, 1000)");
    cluster_.wait_replayed();
    fail_over();
  }
  void remove_old_wal(int node) const {
    sql(node, "ALTER SYSTEM SET wal_keep_size = 0");
    sql(node, "SELECT pg_reload_conf()");
    const std::string file = sql(node, "SELECT pg_walfile_name(pg_current_wal_insert_lsn())");
    expect_soon("the segment is removed", [&] {
      sql(node, "SELECT pg_switch_wal(); CHECKPOINT");
      return !fs::exists(data(node) + "/pg_wal/" + file);
    });
  }
  void set_upstream(const std::string& conninfo) const {
    sql(2, "ALTER SYSTEM SET primary_conninfo = '" + conninfo + "'");
    sql(2, "SELECT pg_reload_conf()");
    cluster_.wait_streaming(1);
  }
  Output drop_in(int node = 2) const { return rejoin(node, {"--before-start", "--wait", "0"}); }
  // With the request that pgweir would make after 10 s.
  Output timer(int timeline) const {
    const Connection request(cluster_.conninfo(2, "postgres") + " application_name=pgweir_follow_" +
                             std::to_string(timeline));
    return rejoin(2, {"--auto", "--quiet"});
  }
  void expect_timer_leaves(int timeline, int code, const std::string& text) const {
    Connection session(cluster_.conninfo(2));
    EXPECT_TRUE(ends(timer(timeline), code, text));
    EXPECT_EQ(session.value("SELECT 1"), "1") << "the server was not restarted";
  }
  void start_and_work(const std::string& more_work = "") {
    cluster_.start(2);
    sql(2, "INSERT INTO events VALUES ('lost'); " + more_work);
  }
  void expect_only_an_operator_replaces_it() {
    expect_timer_leaves(2, 0, kOtherWal);
    cluster_.stop(2);
    EXPECT_TRUE(ends(drop_in(), 0, kOtherWal));
    EXPECT_FALSE(fs::exists(data(2) + "/standby.signal"));
    ASSERT_TRUE(ends(rejoin(2), 0, "pg_basebackup, because this server's WAL does not match"));
    expect_follows(2, "new");
    expect_kept_row();
  }
};

TEST_F(RejoinManualWorkTest, a_backup_from_before_the_fork) {
  take_backup(0);
  write_and_fail_over();
  restore_backup();
  EXPECT_TRUE(ends(drop_in(), 0, "is being restored"));
  start_and_work();
  expect_only_an_operator_replaces_it();
}

TEST_F(RejoinManualWorkTest, one_that_has_written_past_the_fork_is_neither_rewound_nor_archived) {
  allow_rewind();
  take_backup(0);
  write_and_fail_over();
  restore_backup();
  std::ofstream(data(2) + "/postgresql.conf", std::ios::app)
      << "archive_mode = on\narchive_command = 'false'\n";
  start_and_work("CREATE TABLE work AS SELECT generate_series(1, 10000); SELECT pg_switch_wal()");
  fs::remove(data(2) + "/backup_label.old"); // the snapshot of a disk has none
  EXPECT_TRUE(ends(rejoin(2, {"--dry-run"}), 0, "may differ from the primary's files"));
  expect_only_an_operator_replaces_it();
}

TEST_F(RejoinManualWorkTest, one_whose_wal_the_primary_has_removed) {
  take_backup(0);
  write_and_fail_over();
  remove_old_wal(1);
  restore_backup();
  start_and_work();
  // Each of the two other signs is enough.
  fs::rename(data(2) + "/backup_label.old", backup());
  expect_timer_leaves(2, 0, kOtherWal);
  fs::rename(backup(), data(2) + "/backup_label.old");
  sql(2, "CREATE TABLE work AS SELECT generate_series(1, 10000)");
  expect_only_an_operator_replaces_it();
}

TEST_F(RejoinManualWorkTest, a_replaced_primary_without_that_wal_is_repaired_and_kept) {
  cluster_.stop(0);
  cluster_.promote(1);
  cluster_.stop(2);
  sql(1, "SELECT pg_create_physical_replication_slot('pgweir_primary_2')");
  remove_old_wal(1);
  EXPECT_TRUE(ends(drop_in(0), 0, "now a standby of " + address(1)));
  EXPECT_EQ(kept().size(), 1U);
}

TEST_F(RejoinManualWorkTest, a_backup_from_after_the_fork) {
  fail_over();
  take_backup(1);
  restore_backup();
  EXPECT_TRUE(ends(drop_in(), 0, "is being restored"));
  start_and_work();
  expect_timer_leaves(2, 0, "");
  EXPECT_EQ(sql(2, "SELECT count(*) FROM events WHERE NOT pg_is_in_recovery()"), "2");
}

TEST_F(RejoinManualWorkTest, a_clone_of_a_standby_that_is_opened_for_writing) {
  fail_over();
  fs::remove(data(2) + "/standby.signal");
  EXPECT_TRUE(ends(drop_in(), 0, "so it is left alone"));
  EXPECT_FALSE(fs::exists(data(2) + "/standby.signal"));
}

TEST_F(RejoinManualWorkTest, a_standby_that_has_become_a_logical_subscriber) {
  cluster_.promote(2);
  sql(2, "CREATE SUBSCRIPTION feed CONNECTION '' PUBLICATION feed WITH (connect = false)");
  expect_timer_leaves(1, 0, "");
  cluster_.stop(2);
  EXPECT_TRUE(ends(drop_in(), 0, "nothing is changed"));
}

TEST_F(RejoinManualWorkTest, a_cleared_or_changed_upstream_unlike_another_name_of_the_primary) {
  set_upstream("");
  sql(0, "INSERT INTO events VALUES ('new')");
  expect_timer_leaves(1, 0, "primary_conninfo names no server");
  set_upstream("host=127.0.0.1 port=" + std::to_string(reserve_port()));
  expect_timer_leaves(1, 0, "is not one of the cluster's other servers");
  EXPECT_EQ(sql(2, "SELECT count(*) FROM events"), "0");

  sql(2, "ALTER SYSTEM SET primary_slot_name = 'dropped'");
  set_upstream("host=localhost user=postgres port=" + std::to_string(cluster_.port(0)));
  EXPECT_TRUE(ends(timer(1), 0, "streams from " + address(0)));
  expect_follows(2, "new");
}

TEST_F(RejoinManualWorkTest, a_full_disk) {
  if (::unshare(CLONE_NEWNS) != 0 ||
      ::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) != 0)
    GTEST_SKIP() << "mounting needs root";
  cluster_.stop(2);
  const std::string wal = data(2) + "/pg_wal";
  fs::rename(wal, backup());
  fs::create_directory(wal);
  ASSERT_EQ(::mount("tmpfs", wal.c_str(), "tmpfs", 0, "mode=700,size=100m"), 0);
  give_to_server_user(wal);
  EXPECT_EQ(run({.argv = {"/bin/cp", "-aT", backup(), wal}}).code, 0);
  cluster_.start(2);
  run({.argv = {"/bin/cp", "/dev/zero", wal + "/filler"}});
  expect_soon("it cannot store more WAL", [&] {
    sql(0, "SELECT txid_current(), pg_switch_wal()");
    return cluster_.log(2).find("No space left") != std::string::npos;
  });
  expect_timer_leaves(1, 2, "pg_wal is full");
  cluster_.stop(2);
  ::umount2(wal.c_str(), MNT_DETACH);
}

} // namespace
} // namespace weir::test

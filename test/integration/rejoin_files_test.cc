// What `pgweir rejoin` preserves: the archive, the user's files, mounts and unlogged tables.
#include <gtest/gtest.h>
#include <sched.h>
#include <sys/mount.h>

#include <fstream>

#include "test/support/rejoin_fixture.h"

namespace weir::test {
namespace {

using namespace rejoining;

class RejoinFilesTest : public RejoinFixture {
protected:
  // As the servers' user, beside the data directories n0 to n2.
  std::string shell(const std::string& script) const {
    SpawnOptions options;
    options.argv = {"/bin/sh", "-ec", script};
    options.folder = cluster_.socket_folder();
    const Output output = run(options);
    EXPECT_EQ(output.code, 0) << script << '\n' << output.out;
    return output.out;
  }
  void configure(int node, const std::string& lines) const {
    std::ofstream(data(node) + "/postgresql.conf", std::ios::app) << lines << '\n';
  }
  // Each file contains its own name.
  void plant(const std::string& files) {
    shell("for f in " + files + "; do mkdir -p $(dirname $f); echo $f > $f; done");
    planted_ += " " + files;
  }
  void expect_planted() const {
    shell("for f in " + planted_ + "; do grep -x $f $f; done");
    EXPECT_EQ(shell("ls -d */pgweir_rejoin_* n0/pg_wal/pgweir* 2>/dev/null || true"), "");
  }
  // Moves the table events to a tablespace, which is in tsN on node N.
  void add_tablespace() {
    Connection admin(cluster_.conninfo(0, "postgres", "postgres"));
    admin.must("SET allow_in_place_tablespaces = on");
    admin.must("CREATE TABLESPACE extra LOCATION ''");
    admin.must("ALTER TABLE events SET TABLESPACE extra; CHECKPOINT");
    cluster_.wait_replayed();
    for (int node = kNodes - 1; node >= 0; --node) cluster_.stop(node);
    shell("for n in 0 1 2; do l=$(echo n$n/pg_tblspc/*); mv $l ts$n; ln -s $PWD/ts$n $l; done");
    for (int node = 0; node < kNodes; ++node) cluster_.start(node);
  }
  // Returns the names of the completed segments, each on a line.
  std::string fill_segments(int node, int count) const {
    std::string names;
    for (int i = 0; i < count; ++i) {
      sql(node, "SELECT txid_current()");
      names += sql(node, "SELECT pg_walfile_name(pg_switch_wal() - 1)") + '\n';
    }
    return names;
  }
  // Node 0 fails with the returned segments not archived.
  std::string fail_over_with_backlog() {
    configure(0, "archive_mode = on\narchive_command = 'cp %p ../archive/%f'");
    allow_rewind();
    std::string names = fill_segments(0, 3);
    cluster_.wait_replayed();
    cluster_.stop(2);
    cluster_.promote(1);
    fill_segments(0, 1); // diverged
    cluster_.kill_hard(0);
    return names;
  }
  void expect_rewound(const Words& options = {}) const {
    const Output output = rejoin(0, options);
    ASSERT_TRUE(ends(output, 0, "running pg_rewind"));
    EXPECT_EQ(output.out.find("pg_basebackup"), std::string::npos) << output.out;
    expect_follows(0, "new");
  }
  void expect_unchanged(const Words& options, int code, const std::string& text) const {
    const std::string state = "ls n0; cat n0/postgresql.auto.conf; ls n1/pg_replslot";
    const std::string before = shell(state);
    Words dry = options;
    dry.emplace_back("--dry-run");
    EXPECT_TRUE(ends(rejoin(0, dry), code, text));
    EXPECT_TRUE(ends(rejoin(0, options), code, text));
    EXPECT_EQ(shell(state), before);
  }

private:
  std::string planted_;
};

TEST_F(RejoinFilesTest, the_archive_gets_the_wal_up_to_the_fork_and_the_users_files_stay) {
  const std::string names = fail_over_with_backlog();
  sql(1, "INSERT INTO events VALUES ('new')");
  shell("mkdir archive; rm n0/pg_wal/archive_status/" + names.substr(50, 24) + ".ready");
  plant(
      "n0/pg_backup/a n0/pg_conf.d/a n0/pg_wal/pg_archive/a n1/pg_wal/pg_archive/a n0/base/notes n0/global/pg_control.bak");
  EXPECT_TRUE(ends(rejoin(0, {"--dry-run"}), 0, "would archive 3 WAL files"));
  EXPECT_EQ(shell("ls archive"), "");
  expect_rewound();
  EXPECT_EQ(shell("ls archive"), names);
  shell("cd archive; for f in *; do cmp $f ../n0.replaced.*/pg_wal/$f; done");
  expect_planted();
}

TEST_F(RejoinFilesTest, wal_that_cannot_be_archived_is_kept) {
  const std::string names = fail_over_with_backlog();
  // A failure after the first change leaves the data, and no slot.
  EXPECT_TRUE(ends(rejoin(0, {"--keep", "never", "--keep-in", data(0) + "/missing"}), 1,
                   "archive_command failed: cp:"));
  EXPECT_EQ(shell("ls n1/pg_replslot"), "");
  configure(0, "archive_command = 'tail -f /dev/null'");
  EXPECT_TRUE(ends(rejoin(0, {"--full-copy", "--keep", "never", "--no-start", "--timeout", "1"}), 1,
                   "3 WAL files were not archived, because archive_command timed out"));
  EXPECT_EQ(shell("ls n0.unarchived.*"), names);
}

TEST_F(RejoinFilesTest, a_rewind_uses_wal_that_only_the_archive_has) {
  shell("mkdir archive");
  // pgBackRest reads that file.
  configure(0, "restore_command = 'test -s global/pg_control && cp ../archive/%f %p'");
  configure(1, "wal_keep_size = 0");
  allow_rewind();
  fill_segments(0, 1);
  cluster_.wait_replayed();
  fail_over();
  cluster_.start(0); // after this, only pg_rewind needs its oldest segment
  cluster_.stop(0);
  const std::string fork = fill_segments(1, 1).substr(0, 24);
  shell("cp n1/pg_wal/" + fork + " saved; mv $(ls -d n0/pg_wal/0* | head -1) archive");
  sql(1, "CHECKPOINT");
  ASSERT_FALSE(fs::exists(data(1) + "/pg_wal/" + fork));
  EXPECT_TRUE(ends(rejoin(0, {"--dry-run"}), 0, "method: pg_basebackup"));
  shell("mv saved archive/" + fork);
  expect_rewound();
}

TEST_F(RejoinFilesTest, other_files_stay_beside_linked_wal_and_tablespaces) {
  add_tablespace();
  allow_rewind();
  fail_over();
  shell("mv n0/pg_wal wal; ln -s ../wal n0/pg_wal");
  plant("wal/backups/a wal/README ts0/dump ts0/PG_12_201909212/1/1 n0/pg_logs/a n0/base/1/notes");
  expect_rewound();
  expect_planted();
  expect_kept_row();
  ASSERT_TRUE(ends(rejoin(0, {"--full-copy"}), 0, "streams from"));
  expect_follows(0, "new");
  expect_planted();
  EXPECT_EQ(fs::read_symlink(data(0) + "/pg_wal"), "../wal");
}

TEST_F(RejoinFilesTest, losses_are_named_and_the_copy_has_the_slot_and_the_unlogged_rows) {
  sql(0, "CREATE UNLOGGED TABLE cache AS SELECT 7 AS v");
  sql(0, "SELECT pg_create_logical_replication_slot('capture', 'test_decoding')");
  sql(0, "SELECT pg_logical_emit_message(true, 'unread', '')");
  cluster_.wait_replayed();
  cluster_.stop(0);
  cluster_.promote(1);
  configure(
      0,
      "recovery_target_time = '2020-01-01'\nrecovery_target_action = promote\nrecovery_target_timeline = current");
  EXPECT_TRUE(ends(rejoin(0, {"--dry-run"}), 0, "would keep the old data"));
  EXPECT_TRUE(ends(rejoin(0, {"--dry-run", "--keep", "never"}), 0, "deletes the rows of unlogged"));
  ASSERT_TRUE(ends(rejoin(0), 0, "deletes the logical slot \"capture\""));
  sql(1, "INSERT INTO events VALUES ('new')");
  expect_follows(0, "new");
  ASSERT_EQ(kept().size(), 1U);
  ASSERT_EQ(pg_ctl(kept()[0], {"start", "-l", kept()[0] + "/log"}).code, 0);
  Connection old("host=" + kept()[0] + " port=5432 user=postgres dbname=postgres");
  EXPECT_EQ(old.value("SELECT v FROM cache"), "7");
  EXPECT_EQ(old.value("SELECT count(*) FROM pg_logical_slot_peek_changes('capture', NULL, NULL) "
                      "WHERE data LIKE '%unread%'"),
            "1");
  EXPECT_FALSE(old.exec("DELETE FROM cache").ok());
}

// The mounts are in a namespace that only this process and its new children see.
class RejoinMountTest : public RejoinFilesTest {
protected:
  void SetUp() override {
    if (::unshare(CLONE_NEWNS) != 0 ||
        ::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) != 0)
      GTEST_SKIP() << "mounting needs root";
  }
  void TearDown() override {
    RejoinFilesTest::TearDown();
    for (const std::string& path : mounts_) ::umount2(path.c_str(), MNT_DETACH);
  }
  // Puts the directory on a file system that has `free_mb` left.
  void mount(const std::string& name, int free_mb) {
    const std::string path = cluster_.socket_folder() + "/" + name;
    const int used = std::stoi(shell("mv " + name + " moved; mkdir " + name + "; du -sm moved"));
    const std::string options = "mode=700,size=" + std::to_string(used + free_mb) + "m";
    ASSERT_EQ(::mount("tmpfs", path.c_str(), "tmpfs", 0, options.c_str()), 0);
    mounts_.push_back(path);
    give_to_server_user(path);
    shell("cp -aT moved " + name + "; rm -r moved");
  }

private:
  Words mounts_;
};

TEST_F(RejoinMountTest, mounted_wal_is_replaced_in_place_and_other_mounts_are_refused) {
  allow_rewind();
  fail_over();
  mount("n0/pg_wal", 100);
  mount("n0/pg_stat_tmp", 10);
  fs::create_directory(data(0) + "/pg_wal/lost+found");
  plant("n0/pg_wal/notes");
  expect_rewound();
  expect_kept_row();
  ASSERT_TRUE(ends(rejoin(0, {"--full-copy"}), 0, "streams from"));
  expect_follows(0, "new");
  expect_planted();
  stop_at_once(data(0));
  mount("n0/base/1", 1);
  expect_unchanged({"--full-copy"}, 2, "base/1 is a mount point");
}

TEST_F(RejoinMountTest, space_and_slots_are_checked_before_any_change) {
  add_tablespace();
  allow_rewind();
  fail_over();
  shell("mkdir small");
  mount("small", 10);
  const std::string small = cluster_.socket_folder() + "/small";
  expect_unchanged({"--keep-in", small}, 1, "not enough disk space in " + small);
  sql(1, "SELECT pg_create_logical_replication_slot('taken', 'pgoutput')");
  expect_unchanged({"--slot", "taken"}, 1, "cannot create slot");
  expect_rewound({"--keep-in", small, "--keep", "wal"});
  shell(postgres_bin() + "/pg_waldump small/n0.diverged.*/0* 2>&1 | grep COMMIT");

  // The role may not connect to the database that has grown, and the other disk has room.
  stop_at_once(data(0));
  mount("ts0", 1);
  sql(1, "CREATE DATABASE closed TABLESPACE extra");
  sql(1, "REVOKE CONNECT ON DATABASE closed FROM PUBLIC; CHECKPOINT");
  expect_unchanged({"--full-copy"}, 1,
                   "not enough disk space in " + cluster_.socket_folder() + "/ts0");
  sql(1, "REVOKE EXECUTE ON FUNCTION pg_stat_file(text, boolean) FROM weir_rejoin");
  EXPECT_TRUE(ends(rejoin(0, {"--full-copy", "--dry-run"}), 0, "ts0 is unknown"));
}

} // namespace
} // namespace weir::test

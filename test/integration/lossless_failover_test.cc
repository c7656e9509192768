// "Includes every acknowledged commit" is a claim about a server, a timeline and a position.
#include <filesystem>
#include <fstream>

#include "test/support/extra_server.h"
#include "test/support/pending.h"
#include "test/support/rejoin_fixture.h"
#include "test/support/replication_fixture.h"

namespace weir::test {
namespace {

constexpr const char* kInsert = "INSERT INTO written(v) VALUES ('counted')";

class LosslessFailoverTest : public ReplicationFixture {
protected:
  void start_mode(const std::string& mode, const std::string& stored, Settings settings = {}) {
    settings.insert(
        {{"synchronous_mode", mode}, {"auto_promote", "on"}, {"promote_startup_delay", "0"}});
    start(settings);
    expect_stored(stored);
  }
  std::string data_of(int node) const {
    return cluster_.socket_folder() + "/n" + std::to_string(node);
  }
  // Until the health check has seen that a standby confirms all WAL.
  void await_check() const {
    sql(0, "SELECT pg_create_logical_replication_slot('checked_since', 'pgoutput')");
    expect_metric("commits_blocked 0");
    expect_status("warnings", "checked_since");
    sql(0, "SELECT pg_drop_replication_slot('checked_since')");
    expect_soon("the slot is gone",
                [this] { return !has_text(failover_status(*weir_, "warnings"), "checked_since"); });
  }
};

TEST_F(LosslessFailoverTest, a_standby_that_diverges_during_the_promotion_confirms_nothing) {
  // The command promotes node 1 only after node 2 has received WAL that node 1 lacks.
  const std::string gate = cluster_.socket_folder() + "/go";
  start_mode("strict", "n1 n2",
             {{"failover_command", "'while [ ! -e " + gate + " ]; do sleep 0.1; done'"},
              {"backend_promote_priority1", "2"}});
  cluster_.wait_replayed();
  cluster_.stop(0);
  expect_logged("running the failover command with node 1");
  configure(1, "primary_conninfo", "");
  cluster_.start(0);
  sql(2, "SELECT pg_reload_conf()");
  sql(0, "SET synchronous_commit = off; CREATE TABLE late AS SELECT generate_series(1, 100000)");
  expect_value(2, "SELECT count(*) FROM pg_class WHERE relname = 'late'", "1");
  cluster_.kill_hard(0);
  cluster_.promote(1);
  write_file(gate, "");
  configure(2, "primary_conninfo", cluster_.conninfo(1, "postgres") + " application_name=n2");
  expect_status("data_loss", "possible: there is no synchronous standby");
  Connection client(weir_->conninfo());
  const Pending write(client, kInsert);
  expect_metric("commits_blocked 1");
  EXPECT_TRUE(write.running());
  EXPECT_EQ(stored_standbys(*weir_), "");
  cluster_.rebuild(2, 1);
  EXPECT_TRUE(write.answer().ok());
  expect_stored("n2");
}

TEST_F(LosslessFailoverTest, a_standby_with_a_recovery_target_is_neither_listed_nor_promoted) {
  configure(1, "recovery_target_name", "x");
  cluster_.stop(1);
  cluster_.start(1);
  start_mode("on", "n2", {{"backend_promote_priority1", "2"}});
  expect_status("warnings", "node 1 has a recovery target");
  EXPECT_TRUE(has_text(doctor(), "node 1 has a recovery target"));
  EXPECT_TRUE(has_text(console("SWITCHOVER TO 1").message, "has a recovery target"));
  sql(0, "SELECT pg_create_restore_point('x')");
  ASSERT_TRUE(insert());
  cluster_.kill_hard(0);
  expect_logged("node 2 has replaced node 0");
  EXPECT_EQ(sql(2, kCount), "1");
}

TEST_F(LosslessFailoverTest, another_server_with_the_name_of_a_node_proves_nothing) {
  cluster_.stop(2);
  start_mode("strict", "n1", {{"backend_port2", "0"}});
  cluster_.stop(1);
  cluster_.start(2);
  configure(2, "primary_conninfo", cluster_.conninfo(0, "postgres") + " application_name=n1");
  expect_soon("the set is withdrawn", [&] { return insert() && stored_standbys(*weir_).empty(); });
  expect_status("data_loss", "possible");
  cluster_.kill_hard(0);
  cluster_.start(1);
  expect_logged("no standby is promoted to replace node 0");
  EXPECT_TRUE(is_standby(1));
}

TEST_F(LosslessFailoverTest, a_restored_standby_is_not_promoted_after_a_restart) {
  start_mode("strict", "n1 n2");
  cluster_.stop(1);
  expect_stored("n2");
  ASSERT_TRUE(insert());
  await_check();
  kill_together(0, 2);
  expect_logged("no standby is promoted to replace node 0");
  weir_->stop();
  std::filesystem::rename(data_of(2) + "/postgresql.auto.conf",
                          data_of(1) + "/postgresql.auto.conf");
  remove_folder(data_of(2));
  std::filesystem::rename(data_of(1), data_of(2));
  cluster_.start(2);
  weir_->start();
  expect_soon("it is up, and refused", [&] {
    return bool(has_text(console("PROMOTE NODE 2").message, "it may lack acknowledged commits"));
  });
  EXPECT_TRUE(is_standby(2));
}

TEST_F(LosslessFailoverTest, a_loss_at_the_fork_is_reported_until_the_operator_clears_it) {
  sql(0, "ALTER ROLE app RESET synchronous_commit");
  cluster_.stop(2);
  start_mode("on", "n1");
  sql(1, "SELECT pg_create_physical_replication_slot('full_' || n) "
         "FROM generate_series(1, current_setting('max_replication_slots')::int) n");
  sql(1, "SELECT pg_wal_replay_pause()");
  ASSERT_TRUE(insert());
  sql(0, "SELECT pg_switch_wal()");
  ASSERT_TRUE(insert());
  await_check();
  // The standby's disk loses WAL that it has confirmed.
  const std::string segment = sql(0, "SELECT pg_walfile_name(pg_current_wal_lsn())");
  std::fstream(data_of(1) + "/pg_wal/" + segment, std::ios::in | std::ios::out)
      << std::string(8192, '\0');
  cluster_.kill_hard(0);
  expect_logged(
      "failover incomplete: node 1 has replaced node 0 as the primary, but acknowledged commits are missing");
  expect_metric("commits_lost 1");
  expect_status("warnings", "the loss could not be recorded");
  sql(1, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots");
  expect_soon("the mark", [this] {
    return sql(1, "SELECT count(*) FROM pg_replication_slots WHERE slot_name ~ 'lost'") == "1";
  });
  weir_->stop();
  weir_->start();
  expect_status("warnings", "acknowledged commits are missing");
  const SpawnOptions rejoin =
      rejoining::rejoin_command(data_of(0), cluster_.conninfo(1, "postgres", "postgres"), {});
  EXPECT_TRUE(has_text(run(rejoin).out, "the new primary lacks acknowledged commits"));
  sql(1, "SELECT pg_drop_replication_slot('pgweir_lost_2')");
  expect_metric("commits_lost 0");
}

TEST_F(LosslessFailoverTest, commits_that_waited_for_the_first_list_need_no_status_report) {
  start_mode("strict", "n1 n2");
  configure_all("wal_receiver_status_interval", "1h");
  configure_all("wal_sender_timeout", "0");
  configure_all("wal_receiver_timeout", "0");
  cluster_.kill_hard(0);
  expect_logged("failover complete");
}

TEST_F(LosslessFailoverTest, the_setting_of_a_role_or_database_counts) {
  start_mode("on", "n1 n2");
  expect_status("data_loss", "none");
  sql(0, "ALTER ROLE app IN DATABASE app SET synchronous_commit = local");
  expect_status("data_loss",
                "possible: synchronous_commit is off or local for the role app in database app");
  EXPECT_TRUE(has_text(doctor(), "for the role app"));
  cluster_.kill_hard(0);
  expect_logged("failover complete");
  EXPECT_FALSE(weir_->logged("includes every acknowledged commit"));
}

TEST_F(LosslessFailoverTest, no_other_setting_hides_that_commits_do_not_wait) {
  start_mode("on", "n1 n2", {{"sr_check_database", "'app'"}});
  expect_status("data_loss", "none");
  sql(0, "ALTER ROLE ALL SET synchronous_commit = off");
  expect_status("data_loss", "for the default of all roles");

  sql(0, "ALTER ROLE ALL RESET synchronous_commit; ALTER DATABASE app SET synchronous_commit = on");
  configure(0, "synchronous_commit", "off");
  start({{"synchronous_mode", "on"}, {"sr_check_database", "'app'"}});
  expect_status("data_loss", "overrides the default");
}

TEST_F(LosslessFailoverTest, the_reply_says_what_a_follow_command_has_left_undone) {
  start_mode("on", "n1 n2", {{"follow_primary_command", "'true'"}});
  EXPECT_TRUE(has_text(notice_of("SWITCHOVER TO 1"), "Note: node 2 does not follow it"));
}

TEST_F(LosslessFailoverTest, a_follow_command_that_leaves_commits_waiting_is_no_success) {
  start_mode("strict", "n1 n2", {{"follow_primary_command", "'true'"}});
  EXPECT_TRUE(has_text(console("SWITCHOVER TO 1").message,
                       "node 1 has replaced node 0 as the primary, but commits are blocked"));
}

TEST_F(LosslessFailoverTest, the_confirmed_position_outlasts_a_restart_without_standbys) {
  const auto stored_position = [this] {
    const std::string file = read_file(weir_->folder() + "/pgpool_status");
    const std::size_t line = file.find("# confirmed: ");
    return line == file.npos ? "" : file.substr(line, file.find('\n', line) - line);
  };
  start_mode("strict", "n1 n2");
  expect_soon("a position", [&] { return !stored_position().empty(); });
  weir_->stop();
  const std::string before = stored_position();
  for (const int node : {1, 2, 0}) cluster_.stop(node);
  cluster_.start(0);
  weir_->start();
  expect_status("data_loss", "possible");
  weir_->stop();
  EXPECT_EQ(stored_position(), before);
}

TEST_F(LosslessFailoverTest, a_setting_that_was_reset_counts_until_its_connections_end) {
  sql(0, "ALTER DATABASE app SET synchronous_commit = local");
  start_mode("on", "n1 n2", {{"sr_check_database", "'app'"}});
  expect_status("data_loss", "possible");
  {
    const Connection earlier(cluster_.conninfo(0, "postgres"));
    sql(0, "ALTER DATABASE app RESET synchronous_commit");
    expect_status("data_loss", "database app, in connections from before its reset");
  }
  expect_status("data_loss", "none");
}

TEST_F(LosslessFailoverTest, turning_the_mode_on_never_empties_a_working_list) {
  configure_all("primary_conninfo", cluster_.conninfo(0, "postgres") + " application_name=15/main");
  configure(0, "synchronous_standby_names", "*");
  expect_value(0, "SELECT count(*) FROM pg_stat_replication WHERE application_name = '15/main'",
               "2");
  start_mode("on", "pgweir_node_1 pgweir_node_2");
  EXPECT_FALSE(weir_->logged("to ''"));
}

TEST_F(LosslessFailoverTest, remote_apply_does_not_wait_for_a_standby_that_stops_replaying) {
  cluster_.stop(2);
  configure(0, "synchronous_commit", "remote_apply");
  start_mode("on", "n1");
  sql(1, "SELECT pg_wal_replay_pause()");
  Connection client(weir_->conninfo());
  const Pending write(client, kInsert);
  expect_stored("");
  sql(1, "SELECT pg_wal_replay_resume()");
  EXPECT_TRUE(write.answer().ok());
}

TEST_F(LosslessFailoverTest, a_canceled_wait_is_no_success_on_a_second_proxy) {
  start_mode("strict", "n1 n2");
  const Pgweir second(cluster_, {{"admin_users", "'app'"}});
  expect_soon("it has seen the list",
              [&] { return failover_status(second, "data_loss") == "none"; });
  cluster_.stop(1);
  cluster_.stop(2);
  Connection client(second.conninfo());
  const Pending write(client, kInsert);
  expect_value(0, "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'", "1");
  EXPECT_EQ(PQrequestCancel(client.raw()), 1);
  EXPECT_FALSE(write.answer().ok());
  EXPECT_FALSE(client.ok());
}

TEST_F(LosslessFailoverTest, a_switchover_is_undone_if_the_target_has_no_slot_for_a_standby) {
  sql(0, "SELECT pg_create_physical_replication_slot('second')");
  configure(2, "primary_slot_name", "second");
  sql(1, "SELECT pg_create_physical_replication_slot('full_' || n) "
         "FROM generate_series(1, current_setting('max_replication_slots')::int) n");
  start_mode("strict", "n1 n2");
  EXPECT_TRUE(has_text(console("SWITCHOVER TO 1").message, "no free replication slot for node 2"));
  EXPECT_TRUE(insert());
  EXPECT_TRUE(is_standby(1));
}

TEST_F(LosslessFailoverTest, an_invalidated_slot_on_the_new_primary_is_replaced) {
  for (const int node : {0, 1}) sql(node, "SELECT pg_create_physical_replication_slot('s2', true)");
  configure(2, "primary_slot_name", "s2");
  configure(1, "max_slot_wal_keep_size", "0");
  configure(1, "wal_keep_size", "0");
  expect_soon("the slot is invalid", [&] {
    sql(0, "SELECT pg_logical_emit_message(false, '', ''), pg_switch_wal()");
    sql(0, "CHECKPOINT");
    cluster_.wait_replayed();
    sql(1, "CHECKPOINT");
    return sql(1, "SELECT wal_status FROM pg_replication_slots") == "lost";
  });
  configure(1, "wal_keep_size", "64MB");
  start_mode("strict", "n1 n2", {{"backend_promote_priority1", "2"}});
  cluster_.kill_hard(0);
  expect_logged("failover complete");
  EXPECT_TRUE(insert());
  EXPECT_EQ(sql(1, "SELECT wal_status FROM pg_replication_slots WHERE slot_name = 's2'"),
            "reserved");
}

TEST_F(LosslessFailoverTest, a_late_standby_does_not_restore_the_wal_of_the_old_primary) {
  const ScopedFolder archive("archive");
  configure_all("archive_mode", "on");
  configure_all("archive_command", "cp %p " + archive.path("%f.new") + " && mv " +
                                       archive.path("%f.new ") + archive.path("%f"));
  configure_all("restore_command", "cp " + archive.path("%f") + " %p");
  for (int node = 0; node < kNodes; ++node) {
    cluster_.stop(node);
    cluster_.start(node);
  }
  configure(2, "recovery_min_apply_delay", "4s");
  start();
  expect_value(0, "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'", "2");
  ASSERT_TRUE(insert());
  notice_of("SWITCHOVER TO 1");
  sql(0, "SELECT pg_logical_emit_message(false, '', 'beyond the fork'), pg_switch_wal()");
  ASSERT_TRUE(insert());
  expect_value(2, kCount, "2");
}

TEST_F(LosslessFailoverTest, the_fork_is_archived_before_the_standbys_follow) {
  configure(1, "archive_mode", "on");
  configure(1, "archive_command", "true");
  cluster_.stop(1);
  cluster_.start(1);
  start({{"follow_primary_command", "'sleep 600'"}});
  notice_of("SWITCHOVER TO 1");
  expect_value(1, "SELECT last_archived_wal ~ '^00000002[0-9A-F]{16}$' FROM pg_stat_archiver", "t");
}

TEST_F(LosslessFailoverTest, a_name_from_the_environment_is_replaced) {
  ExtraServer extra;
  extra.run_tool("pg_basebackup",
                 {"-R", "-c", "fast", "--no-sync", "-d", cluster_.conninfo(0, "postgres")});
  ::setenv("PGAPPNAME", "of_environment", 1);
  extra.start({"cluster_name=n3"});
  ::unsetenv("PGAPPNAME");
  start_mode("on", "n1 n2 pgweir_node_3",
             {{"backend_hostname3", "'127.0.0.1'"}, {"backend_port3", extra.port()}});
}

TEST_F(LosslessFailoverTest, a_name_that_pgweir_cannot_change_is_reported) {
  ExtraServer extra;
  extra.run_tool("pg_basebackup",
                 {"-R", "-c", "fast", "--no-sync", "-d", cluster_.conninfo(0, "postgres")});
  extra.start({"primary_conninfo=" + cluster_.conninfo(0, "postgres") + " application_name='a b'"});
  start_mode("on", "n1 n2",
             {{"backend_hostname3", "'127.0.0.1'"}, {"backend_port3", extra.port()}});
  expect_status("warnings", "node 3 cannot be a synchronous standby");
  EXPECT_TRUE(has_text(doctor(), "primary_conninfo on its command line"));
}

// The procedure of doc/operations.md.
TEST_F(LosslessFailoverTest, the_primary_is_restored_to_a_point_in_time) {
  start_mode("on", "n1 n2");
  ASSERT_TRUE(insert());
  const ExtraServer backup;
  backup.run_tool("pg_basebackup",
                  {"-c", "fast", "--no-sync", "-d", cluster_.conninfo(0, "postgres")});
  ASSERT_TRUE(insert());
  notice_of("DRAIN NODE 0");
  cluster_.stop(0);
  remove_folder(data_of(0));
  std::filesystem::rename(backup.data(), data_of(0));
  write_file(data_of(0) + "/recovery.signal", "");
  std::ofstream(data_of(0) + "/postgresql.auto.conf", std::ios::app)
      << "restore_command = false\nrecovery_target = immediate\nrecovery_target_action = promote\n";
  cluster_.start(0);
  expect_value(0, "SELECT pg_is_in_recovery()", "f");
  configure(0, "recovery_target", "");
  expect_soon("the restore is noticed",
              [this] { return bool(has_text(console("SHOW POOL_NODES").text(), "0 FORCE")); });
  notice_of("PROMOTE NODE 0 FORCE");
  notice_of("ATTACH NODE 0");
  ASSERT_TRUE(insert());
  for (const int node : {1, 2}) {
    cluster_.stop(node);
    const Output rejoined = run(rejoining::rejoin_command(
        data_of(node), cluster_.conninfo(0, "postgres", "postgres"), {"--no-start"}));
    EXPECT_EQ(rejoined.code, 0) << rejoined.out;
    cluster_.start(node);
    expect_value(node, kCount, "2");
  }
  expect_status("data_loss", "none");
  expect_metric("commits_lost 0");
}

} // namespace
} // namespace weir::test

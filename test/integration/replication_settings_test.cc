// Changes of the primary on servers with background work and replication settings of their own.
#include <filesystem>
#include <thread>

#include "test/support/extra_server.h"
#include "test/support/pending.h"
#include "test/support/replication_fixture.h"

namespace weir::test {
namespace {

class ReplicationSettingsTest : public ReplicationFixture {
protected:
  // Writes WAL on node 0 as autovacuum does: a switchover cannot stop it.
  std::jthread write_wal() const {
    return std::jthread([this](const std::stop_token& stop) {
      Connection writer(cluster_.conninfo(0, "postgres") + " application_name='pgweir service'");
      writer.must("SET synchronous_commit = local");
      while (!stop.stop_requested())
        writer.must("SELECT pg_logical_emit_message(true, 'test', ''), pg_sleep(0.002)");
    });
  }
  std::string promote_command(int node) const {
    return "'" + postgres_bin() + "/pg_ctl promote -W -D " + data(node) + "'";
  }
  std::string data(int node) const {
    return cluster_.socket_folder() + "/n" + std::to_string(node);
  }
  void use_slots() const {
    for (const int node : {1, 2}) {
      sql(0, "SELECT pg_create_physical_replication_slot('s" + std::to_string(node) + "', true)");
      configure(node, "primary_slot_name", "s" + std::to_string(node));
    }
    expect_value(0, "SELECT count(*) FROM pg_replication_slots WHERE active", "2");
  }
};

TEST_F(ReplicationSettingsTest, the_other_standby_follows_although_the_old_primary_writes_on) {
  configure_all("synchronous_standby_names", "ANY 1 (n0, n1, n2)");
  use_slots();
  start();
  const std::jthread background = write_wal();
  notice_of("SWITCHOVER TO 1");
  EXPECT_EQ(sql(2, "SELECT received_tli FROM pg_stat_wal_receiver"), "2");
  ASSERT_TRUE(insert());
  expect_value(2, kCount, "1");
}

TEST_F(ReplicationSettingsTest, a_delayed_standby_survives_a_switchover) {
  configure(2, "recovery_min_apply_delay", "1h");
  start();
  const std::jthread background = write_wal();
  EXPECT_TRUE(has_text(console("SWITCHOVER TO 2").message, "recovery_min_apply_delay"));
  notice_of("SWITCHOVER TO 1");
  ASSERT_TRUE(insert());
  configure(2, "recovery_min_apply_delay", "0");
  expect_value(2, kCount, "1");
}

TEST_F(ReplicationSettingsTest, a_standby_that_cannot_follow_makes_the_reply_an_error) {
  sql(0, "SELECT pg_create_physical_replication_slot('s2', true)");
  configure(2, "primary_slot_name", "s2");
  sql(0,
      "CREATE ROLE no_slots LOGIN IN ROLE pg_monitor, pg_signal_backend; "
      "GRANT EXECUTE ON FUNCTION pg_promote, pg_reload_conf TO no_slots; "
      "GRANT ALTER SYSTEM ON PARAMETER primary_conninfo, default_transaction_read_only, wal_receiver_timeout TO no_slots");
  cluster_.wait_replayed();
  start({{"recovery_user", "'no_slots'"}, {"recovery_database", "'app'"}});
  EXPECT_TRUE(
      has_text(console("SWITCHOVER TO 1").message, "as the primary, but node 2 does not follow"));
  EXPECT_TRUE(insert());
}

TEST_F(ReplicationSettingsTest,
       a_command_that_promotes_another_standby_causes_no_second_promotion) {
  use_slots();
  start({{"primary_failover_command", promote_command(1)}});
  EXPECT_TRUE(has_text(console("SWITCHOVER TO 2").message, "has promoted node 1 instead"));
  EXPECT_TRUE(is_standby(2));
  ASSERT_TRUE(insert());
  expect_value(2, kCount, "1");
  expect_value(2, "SELECT count(*) FROM pg_replication_slots", "0");
}

TEST_F(ReplicationSettingsTest, a_switchover_can_skip_the_command) {
  start({{"primary_failover_command", promote_command(1)},
         {"switchover_runs_failover_command", "off"}});
  notice_of("SWITCHOVER TO 2");
  EXPECT_TRUE(is_standby(1));
}

TEST_F(ReplicationSettingsTest, a_subscription_loses_no_row_and_other_losses_are_named) {
  ExtraServer publisher;
  publisher.initdb();
  publisher.start({"wal_level=logical"});
  Connection source(publisher.conninfo());
  source.must(
      "CREATE TABLE feed (n int); CREATE PUBLICATION feed FOR TABLE feed; INSERT INTO feed VALUES (0)");
  sql(0, "CREATE TABLE feed (n int); CREATE UNLOGGED TABLE carts AS SELECT 1 AS n");
  sql(0, "SELECT pg_create_logical_replication_slot('debezium', 'pgoutput')");
  sql(0, "CREATE SUBSCRIPTION orders CONNECTION '" + publisher.conninfo() + "' PUBLICATION feed");
  expect_value(0, "SELECT count(*) FROM feed", "1");
  start();
  expect_status("warnings", "debezium");
  const std::string report = doctor();
  for (const char* name : {"debezium", "public.carts", "orders"})
    EXPECT_TRUE(has_text(report, name));
  EXPECT_TRUE(has_text(console("SWITCHOVER TO 1").message, "subscriptions: orders"));

  sql(0, "ALTER SUBSCRIPTION orders DISABLE");
  const std::string notice = notice_of("SWITCHOVER TO 1 FORCE");
  for (const char* name : {"debezium", "public.carts"}) EXPECT_TRUE(has_text(notice, name));
  source.must("INSERT INTO feed SELECT generate_series(1, 20)");
  sql(1, "ALTER SUBSCRIPTION orders ENABLE");
  expect_value(1, "SELECT count(*) FROM feed", "21");
}

TEST_F(ReplicationSettingsTest, failover_slots_keep_delivering) {
  if (std::stoi(sql(0, "SHOW server_version_num")) < 170000) GTEST_SKIP() << "needs PostgreSQL 17";
  use_slots();
  for (const int node : {1, 2})
    configure(node, "primary_conninfo",
              cluster_.conninfo(0, "postgres") + " application_name=n" + std::to_string(node));
  sql(0,
      "CREATE ROLE promoter LOGIN REPLICATION IN ROLE pg_monitor, pg_signal_backend; "
      "GRANT EXECUTE ON FUNCTION pg_promote, pg_reload_conf TO promoter; GRANT ALTER SYSTEM ON PARAMETER "
      "primary_conninfo, default_transaction_read_only, synchronized_standby_slots TO promoter");
  sql(0, "SELECT pg_create_logical_replication_slot('cdc', 'test_decoding', failover => true)");
  configure_all("synchronized_standby_slots", "s1");
  configure_all("sync_replication_slots", "on");
  expect_soon("the slot is copied", [&] {
    sql(0, "SELECT pg_replication_slot_advance('cdc', pg_log_standby_snapshot())");
    return sql(1, "SELECT count(*) FROM pg_replication_slots WHERE synced AND NOT temporary") ==
           "1";
  });
  start({{"recovery_user", "'promoter'"}, {"recovery_database", "'app'"}});
  ASSERT_TRUE(insert());
  EXPECT_FALSE(has_text(notice_of("SWITCHOVER TO 1"), "cdc"));
  ASSERT_TRUE(insert());
  EXPECT_EQ(
      sql(1,
          "SET statement_timeout = '20s'; SELECT count(*) FROM pg_logical_slot_get_changes('cdc', NULL, NULL) WHERE data LIKE '%counted%'"),
      "2");
}

TEST_F(ReplicationSettingsTest, failover_slots_wait_only_for_the_synchronous_standbys) {
  if (std::stoi(sql(0, "SHOW server_version_num")) < 170000) GTEST_SKIP() << "needs PostgreSQL 17";
  const std::string show = "SHOW synchronized_standby_slots";
  use_slots();
  sql(0, "SELECT pg_create_logical_replication_slot('cdc', 'test_decoding', failover => true)");
  configure_all("synchronized_standby_slots", "s1,s2");
  start({{"synchronous_mode", "on"}, {"auto_promote", "on"}});
  cluster_.stop(2);
  expect_status("warnings", "missing or inactive slots: s2");

  weir_->set("manage_synchronized_standby_slots", "on");
  weir_->reload();
  expect_value(0, show, "s1");
  ASSERT_TRUE(insert());
  EXPECT_EQ(sql(0, "SET statement_timeout = '20s'; SELECT count(*) FROM "
                   "pg_logical_slot_get_changes('cdc', NULL, NULL) WHERE data LIKE '%counted%'"),
            "1");
  cluster_.start(2);
  expect_value(0, show, "s1,s2");
  EXPECT_TRUE(has_text(console("SWITCHOVER TO 1").message, "cdc")); // no standby has the slot
  notice_of("SWITCHOVER TO 1 FORCE");
  expect_value(1, show, "s2");
}

TEST_F(ReplicationSettingsTest, a_list_that_would_hang_is_refused_or_reported) {
  configure_all("synchronous_standby_names", "n1");
  start({{"auto_promote", "on"}, {"synchronous_mode", "off"}});
  const std::string risk = "commits on node 1 would wait";
  expect_status("warnings", risk);
  EXPECT_TRUE(has_text(doctor(), risk));
  EXPECT_TRUE(has_text(console("SWITCHOVER TO 1").message, risk));
  EXPECT_TRUE(has_text(notice_of("DRAIN NODE 1"), "Commits will wait while it is stopped"));
  notice_of("ATTACH NODE 1");

  EXPECT_TRUE(has_text(console("SWITCHOVER TO 1 FORCE").message, "node 1 has replaced node 0"));
  EXPECT_TRUE(weir_->logged("switchover: " + risk));
  expect_metric("commits_blocked 1");
  expect_logged("ALTER SYSTEM SET synchronous_standby_names = ''");
  configure(1, "synchronous_standby_names", "");
  expect_metric("commits_blocked 0");
}

TEST_F(ReplicationSettingsTest, an_asynchronous_standby_does_not_replace_the_synchronous_one) {
  configure(0, "synchronous_standby_names", "FIRST 1 (n2)");
  expect_value(0, "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'", "1");
  start({{"auto_promote", "on"}, {"synchronous_mode", "off"}});
  expect_status("warnings", "replication would be asynchronous with node 2 as the primary");
  stall_sender("n1");
  ASSERT_TRUE(insert());
  kill_together(0, 2);
  expect_logged("no standby is promoted");
  cluster_.start(2);
  expect_logged("failover complete: node 2");
  EXPECT_EQ(sql(2, kCount), "1");
}

TEST_F(ReplicationSettingsTest, a_delayed_standby_is_not_promoted) {
  configure(1, "recovery_min_apply_delay", "1h");
  start({{"auto_promote", "on"}, {"synchronous_mode", "off"}});
  EXPECT_TRUE(has_text(doctor(), "node 1: is delayed"));
  expect_status("data_loss", "possible: replication is asynchronous");
  cluster_.kill_hard(0);
  expect_logged("failover complete: node 2");
}

TEST_F(ReplicationSettingsTest, a_primary_that_the_command_did_not_replace_is_used_again) {
  start({{"failover_command", "'echo failover'"},
         {"search_primary_node_timeout", "0"},
         {"query_wait_timeout", "30"}});
  for (int outage = 0; outage < 2; ++outage) {
    expect_status("automatic_promotion", "armed");
    const std::size_t before = weir_->log_size();
    cluster_.stop(0);
    expect_soon("each outage is logged", [&] {
      return bool(has_text(weir_->log().substr(before), "running the failover command"));
    });
    cluster_.start(0);
    EXPECT_TRUE(insert());
  }
}

// psycopg sends no ROLLBACK after a failed BEGIN, so it would get 25P02 forever.
TEST_F(ReplicationSettingsTest, a_begin_in_the_extended_protocol_survives_a_failover) {
  start({{"auto_promote", "on"},
         {"synchronous_mode", "off"},
         {"load_balance_mode", "off"},
         {"pool_mode", "transaction"}});
  expect_status("automatic_promotion", "armed");
  Connection client(weir_->conninfo());
  client.must("SELECT 1");
  cluster_.freeze(0);
  PQsendQueryParams(client.raw(), "BEGIN /* lost */", 0, nullptr, nullptr, nullptr, nullptr, 0);
  expect_soon("it is sent", [&] { return !weir_->nodes_of("/* lost */").empty(); });
  cluster_.kill_hard(0);
  while (const ResultPtr result{PQgetResult(client.raw())})
    EXPECT_EQ(to_answer(result.get()).tag, "BEGIN");
  client.must("INSERT INTO written(v) VALUES ('counted')");
  client.must("ROLLBACK");
  EXPECT_EQ(client.value(kCount), "0");
}

TEST_F(ReplicationSettingsTest, a_file_that_turns_failover_off_promotes_nothing) {
  start({{"dialect", "pgpool"},
         {"auto_promote", ""},
         {"failover_command", "'true'"},
         {"failover_on_backend_error", "off"}});
  expect_logged("automatic promotion is off");
  weir_->set("health_check_period", "1");
  weir_->reload();
  expect_status("automatic_promotion", "armed");
}

TEST_F(ReplicationSettingsTest, pg_upgrade_works_during_a_drain) {
  // pg_upgrade cannot restore the objects of traps.sql.
  for (const char* database : {"postgres", "app", "app2"}) {
    Connection(cluster_.conninfo(0, "postgres", database))
        .must("DELETE FROM pg_type WHERE typnamespace = 'trap'::regnamespace; "
              "DELETE FROM pg_operator WHERE oprnamespace = 'trap'::regnamespace; "
              "DELETE FROM pg_proc WHERE pronamespace = 'trap'::regnamespace");
  }
  Settings four_standbys{{"auto_promote", "on"}, {"synchronous_mode", "on"}};
  std::array<ExtraServer, 2> more;
  int id = kNodes;
  for (ExtraServer& standby : more) {
    standby.run_tool("pg_basebackup",
                     {"-R", "-c", "fast", "--no-sync", "-d", cluster_.conninfo(0, "postgres")});
    standby.start({"cluster_name=n" + std::to_string(id)});
    four_standbys["backend_hostname" + std::to_string(id)] = "'127.0.0.1'";
    four_standbys["backend_port" + std::to_string(id++)] = standby.port();
  }
  start(four_standbys);
  expect_stored("n1 n2 n3 n4");
  Connection client(weir_->conninfo());
  notice_of("DRAIN NODE 0");
  const Pending write(client, "INSERT INTO written(v) VALUES ('counted')");
  cluster_.stop(0);
  const ExtraServer upgraded;
  upgraded.initdb();
  upgraded.run_tool("pg_upgrade", {"--link", "-U", "postgres", "-b", postgres_bin(), "-d", data(0),
                                   "-p", upgraded.port(), "-P", upgraded.port()});
  std::filesystem::rename(data(0) + "/postgresql.conf", upgraded.data() + "/postgresql.conf");
  remove_folder(data(0));
  std::filesystem::rename(upgraded.data(), data(0));
  cluster_.start(0);
  notice_of("ATTACH NODE 0");
  EXPECT_TRUE(write.answer().ok());
  EXPECT_EQ(count(), "1") << "the old standbys get no reads";
  weir_->stop();
  weir_->launch();
  ASSERT_TRUE(weir_->wait_ready());
  expect_reason(4, "another cluster");
  EXPECT_TRUE(insert());
  cluster_.rebuild(1, 0);
  expect_stored("n1");
}

} // namespace
} // namespace weir::test

// Standbys that do not follow the primary get no reads (rule 43).
#include <filesystem>

#include "test/support/node_fixture.h"

namespace weir::test {
namespace {

class StaleStandbyTest : public NodeFixture {};

TEST_F(StaleStandbyTest, a_returned_standby_must_stream_or_restore_before_it_is_read) {
  start({{"backend_weight2", "0"}, {"health_check_rise", "1"}});
  sql(1, "ALTER SYSTEM SET primary_slot_name = 'missing'");
  cluster_.stop(1);
  cluster_.start(1);
  ASSERT_TRUE(expect_reason(1, "no reads until it streams"));
  ASSERT_TRUE(insert());
  for (int i = 0; i < 5; ++i) EXPECT_EQ(count(), "1");
  expect_metric("node_not_following{node=\"1\"} 1");

  // The position that stands for the write must be sampled before the segment ends.
  Connection reader(weir_->conninfo());
  ASSERT_TRUE(weir_->reaches_standby(reader, std::string("/*pgweir: node=2*/ ") + kCount));
  const std::string archive = cluster_.socket_folder() + "/archived_";
  const std::string segment = sql(0, "SELECT pg_walfile_name(pg_switch_wal())");
  std::filesystem::copy_file(sql(0, "SHOW data_directory") + "/pg_wal/" + segment,
                             archive + segment);
  std::filesystem::permissions(archive + segment, std::filesystem::perms::others_read,
                               std::filesystem::perm_options::add);
  configure(1, "restore_command", "cp " + archive + "%f %p");
  expect_reads_on(1);
  EXPECT_EQ(count(), "1");
}

TEST_F(StaleStandbyTest, a_standby_that_stops_receiving_loses_its_reads_without_pg_monitor_too) {
  sql(0, "REVOKE pg_monitor FROM weir_check");
  cluster_.wait_replayed();
  start({{"backend_weight2", "0"}});
  expect_reads_on(1);
  stop_streaming(1);
  ASSERT_TRUE(insert());
  ASSERT_TRUE(expect_reason(1, "has stopped receiving WAL"));
  EXPECT_EQ(count(), "1");
  configure(1, "primary_slot_name", "");
  expect_reads_on(1);

  // Nothing streams while the primary is down, and reads that may be stale go on after a restart.
  weir_->set("causal_reads_outage_timeout", "0");
  weir_->reload();
  cluster_.wait_replayed();
  cluster_.kill_hard(0);
  cluster_.stop(2);
  cluster_.stop(1);
  cluster_.start(1);
  expect_reads_on(1);
}

TEST_F(StaleStandbyTest, no_failover_command_runs_for_a_node_that_its_follow_command_has_stopped) {
  start({{"auto_promote", "on"},
         {"synchronous_mode", "off"},
         {"backend_promote_priority2", "0"},
         {"standby_failover_command", "'echo lost %d'"},
         {"follow_primary_command", "'[ %d = 0 ] || sleep 600'"}});
  cluster_.kill_hard(0);
  ASSERT_TRUE(expect_logged("running follow_primary_command for node 2"));
  cluster_.stop(2);
  expect_logged("standby_failover_command for node 2 is not run");
  EXPECT_FALSE(weir_->logged("running standby_failover_command for node 2"));
}

TEST_F(StaleStandbyTest, pcp_reports_a_failed_follow_command) {
  start({{"follow_primary_command", "'exit 1'"}});
  const Output promotion = run_pcp(*weir_, {"pcp_promote_node", "-s", "1"});
  EXPECT_NE(promotion.code, 0);
  EXPECT_NE(promotion.out.find("follow_primary_command failed for node"), std::string::npos)
      << promotion.out;
  EXPECT_TRUE(insert());
}

TEST_F(StaleStandbyTest, pcp_shows_a_stranded_standby_as_down) {
  start({{"auto_promote", "on"},
         {"synchronous_mode", "off"},
         {"backend_promote_priority2", "0"},
         {"follow_primary_command", "'exit 1'"}});
  const auto is = [this](const std::string& status) {
    return run_pcp(*weir_, {"pcp_node_info", "-v", "2"})
               .out.find("\nStatus Name            : " + status) != std::string::npos;
  };
  EXPECT_TRUE(is("up"));
  cluster_.kill_hard(0);
  expect_soon("it is down", [&] { return is("down"); });
  configure(2, "primary_conninfo",
            "host=127.0.0.1 user=postgres port=" + std::to_string(cluster_.port(1)));
  expect_soon("it is up", [&] { return is("up"); });
}

} // namespace
} // namespace weir::test

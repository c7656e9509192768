// A server becomes writable beside a working primary (rule 42).
#include <filesystem>

#include "test/support/node_fixture.h"

namespace weir::test {
namespace {

class SecondPrimaryTest : public NodeFixture {
protected:
  void expect_stored_primary() const {
    expect_soon("the primary is stored", [&] {
      return read_file(weir_->folder() + "/pgpool_status").find("# primary:") != std::string::npos;
    });
  }
  void expect_refused(int node) const {
    ASSERT_TRUE(expect_reason(node, "may have commits that it lacks"));
    expect_soon("it is detached", [&] { return is_down(*weir_, node); });
    EXPECT_EQ(shown(*weir_, 0, "role"), "primary");
  }
  void launch_without_status() {
    const Settings settings{{"admin_users", "'app'"},
                            {"query_wait_timeout", "2"},
                            {"connect_timeout", "20000"},
                            {"health_check_timeout", "20"}};
    weir_ = std::make_unique<Pgweir>(cluster_, settings, Pgweir::Unstarted{});
    relaunch();
  }
  void relaunch(const std::vector<std::string>& options = {}) const {
    weir_->launch(options);
    ASSERT_TRUE(weir_->wait_ready());
  }
};

TEST_F(SecondPrimaryTest, a_standby_that_lacks_commits_is_detached_until_an_operator_chooses_it) {
  start(
      {{"load_balance_mode", "off"}, {"follow_primary_command", "'echo %d follows %m after %P'"}});
  stop_streaming(1);
  ASSERT_TRUE(insert());
  cluster_.promote(1);
  ASSERT_NO_FATAL_FAILURE(expect_refused(1));
  EXPECT_EQ(count(), "1");
  EXPECT_TRUE(weir_->logged("node 1 became writable while node 0, the primary, was working"));

  // A restore that has lost standby.signal keeps the primary's timeline.
  const std::string data = sql(2, "SHOW data_directory");
  cluster_.stop(2);
  std::filesystem::remove(data + "/standby.signal");
  cluster_.start(2);
  expect_refused(2);
  EXPECT_TRUE(insert());

  weir_->stop();
  relaunch();
  EXPECT_EQ(count(), "2");

  EXPECT_NE(run_pcp(*weir_, {"pcp_promote_node", "1"}).code, 0);
  EXPECT_TRUE(console("PROMOTE NODE 1 FORCE").ok());
  EXPECT_EQ(count(), "0");
  expect_soon("the follow command", [&] { return weir_->logged("2 follows 1 after 0"); });
}

TEST_F(SecondPrimaryTest, a_promotion_while_pgweir_is_stopped_replaces_nothing) {
  start({{"load_balance_mode", "off"}, {"auto_promote", "on"}, {"synchronous_mode", "off"}});
  stop_streaming(1);
  ASSERT_TRUE(insert());
  expect_stored_primary();
  weir_->stop();
  cluster_.promote(1);

  cluster_.stop(2); // so only the status file speaks for node 0
  relaunch();
  EXPECT_EQ(count(), "1");
  ASSERT_NO_FATAL_FAILURE(expect_refused(1));
}

TEST_F(SecondPrimaryTest, a_primary_that_answers_first_raises_no_alarm) {
  configure(1, "pre_auth_delay", "1");
  launch_without_status();
  expect_soon("all are up",
              [&] { return weir_->logged(std::to_string(cluster_.port(1)) + ") is up"); });
  EXPECT_TRUE(insert());
  EXPECT_FALSE(weir_->logged("is suspect"));
  EXPECT_FALSE(weir_->logged("WARNING:  node 0"));
}

TEST_F(SecondPrimaryTest, without_a_status_file_conflicting_evidence_blocks_all_writes) {
  cluster_.promote(1);                 // node 2 still follows node 0
  configure(1, "pre_auth_delay", "1"); // and node 0 answers first
  launch_without_status();
  EXPECT_FALSE(insert());
  ASSERT_TRUE(expect_reason(0, "writes are blocked until one of them is detached"));
  EXPECT_FALSE(insert());
  EXPECT_EQ(sql(0, kCount) + sql(1, kCount), "00");

  ASSERT_TRUE(console("DETACH NODE 0").ok());
  expect_soon("a write", [&] { return insert(); });
  EXPECT_EQ(sql(0, kCount), "0");
}

TEST_F(SecondPrimaryTest, without_a_status_file_a_standby_shows_that_the_primary_was_replaced) {
  cluster_.promote(1);
  cluster_.rebuild(2, 1);
  cluster_.stop(1);
  launch_without_status();
  EXPECT_FALSE(insert());
  ASSERT_TRUE(expect_reason(0, "it lacks the commits of a newer primary"));
  EXPECT_EQ(sql(0, kCount), "0");

  cluster_.start(1);
  expect_soon("a write", [&] { return insert(); });
  EXPECT_EQ(sql(0, kCount), "0");
}

TEST_F(SecondPrimaryTest, a_standby_with_all_commits_is_adopted_unless_detach_false_primary_is_on) {
  start({{"load_balance_mode", "off"}, {"detach_false_primary", "on"}});
  cluster_.wait_replayed();
  cluster_.promote(2);
  ASSERT_NO_FATAL_FAILURE(expect_refused(2));

  weir_->set("detach_false_primary", "off");
  weir_->reload();
  ASSERT_TRUE(insert());
  // The background writer adds a record some time after a write. That is a possible commit to
  // pgweir.
  const std::string writer =
      sql(0, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'background writer'");
  ::kill(std::stoi(writer), SIGSTOP);
  const std::string lsn = sql(0, "SELECT pg_logical_emit_message(true, 'test', '')");
  expect_soon("node 1 has everything",
              [&] { return sql(1, "SELECT pg_last_wal_replay_lsn() > '" + lsn + "'") == "t"; });
  cluster_.promote(1);
  expect_logged("has all commits of node 0");
  EXPECT_TRUE(insert());
  EXPECT_EQ(sql(1, kCount), "2");
}

TEST_F(SecondPrimaryTest, a_refused_server_is_used_once_the_old_primary_follows_it) {
  start({{"load_balance_mode", "off"}});
  cluster_.stop(2); // a standby with the row would make this a case for FORCE
  stop_streaming(1);
  ASSERT_TRUE(insert());
  cluster_.promote(1);
  ASSERT_NO_FATAL_FAILURE(expect_refused(1));
  cluster_.rebuild(0, 1);
  EXPECT_TRUE(insert());
  EXPECT_EQ(shown(*weir_, 1, "role"), "primary");
}

} // namespace
} // namespace weir::test

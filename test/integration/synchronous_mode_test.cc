// synchronous_mode with one proxy, a pair and three members.
#include <filesystem>

#include "test/support/meddler.h"
#include "test/support/pending.h"
#include "test/support/replication_fixture.h"
#include "test/support/writers.h"

namespace weir::test {
namespace {

constexpr const char* kInsert = "INSERT INTO written(v) VALUES ('counted')";
constexpr const char* kWaiting =
    "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";

class SynchronousTest : public ReplicationFixture {
protected:
  void start_mode(const std::string& mode, Settings settings = {}) {
    settings.insert({{"synchronous_mode", mode}, {"auto_promote", "on"}});
    start(settings);
    expect_stored("n1 n2");
  }
};

TEST_F(SynchronousTest, a_failover_takes_the_standby_that_has_every_commit) {
  start_mode("on");
  expect_status("data_loss", "none");
  expect_metric("failover_lossless 1");
  stall_sender("n1");
  ASSERT_TRUE(insert());
  cluster_.kill_hard(0);
  expect_logged("failover complete: node 2");
  EXPECT_EQ(sql(2, kCount), "1");
  expect_stored("n1");
  EXPECT_EQ(list_of(2), "ANY 1 ( \"n1\" )");

  ASSERT_TRUE(insert());
  cluster_.kill_hard(2);
  expect_logged("failover complete: node 1");
  EXPECT_TRUE(insert());
  EXPECT_EQ(sql(1, kCount), "3");
  expect_status("data_loss", "possible: there is no synchronous standby");
}

TEST_F(SynchronousTest, a_failover_waits_for_the_only_standby_with_a_commit_across_a_restart) {
  start_mode("on", {{"promote_startup_delay", "0"}});
  stall_sender("n1");
  ASSERT_TRUE(insert());
  kill_together(0, 2);
  expect_logged("no standby is promoted to replace node 0: node 2 is unavailable");
  EXPECT_TRUE(has_text(console("PROMOTE NODE 1").message, "PROMOTE NODE 1 FORCE"));
  weir_->stop();
  weir_->start();
  expect_logged("the synchronous standby \"n2\" is unavailable");
  EXPECT_TRUE(is_standby(1));
  cluster_.start(2);
  expect_logged("failover complete: node 2");
  EXPECT_EQ(sql(2, kCount), "1");
}

TEST_F(SynchronousTest, without_standbys_commits_continue_and_promotion_is_blocked) {
  start_mode("on");
  stall_sender("n1");
  cluster_.kill_hard(2);
  ASSERT_TRUE(insert());
  EXPECT_EQ(stored_standbys(*weir_), "");
  expect_status("automatic_promotion", "blocked");
  expect_metric("failover_lossless 0");
  cluster_.kill_hard(0);
  cluster_.start(2);
  expect_logged("no standby is promoted to replace node 0: no synchronous standby");
  EXPECT_FALSE(console("PROMOTE NODE 1").ok());
  cluster_.kill_hard(2);
  expect_soon("node 2 is down", [&] { return is_down(*weir_, 2); });
  notice_of("PROMOTE NODE 1 FORCE");
  EXPECT_TRUE(insert());
}

TEST_F(SynchronousTest, strict_keeps_commits_waiting_and_says_so) {
  start_mode("strict");
  cluster_.kill_hard(1);
  expect_stored("n2");
  expect_soon("node 1 is down", [&] { return is_down(*weir_, 1); });
  EXPECT_TRUE(has_text(console("DRAIN NODE 2").message, "the last synchronous standby"));
  EXPECT_TRUE(has_text(console("SWITCHOVER TO 2").message, "no other standby would remain"));
  cluster_.kill_hard(0);
  Connection client(weir_->conninfo());
  const Pending write(client, kInsert);
  expect_logged(
      "failover incomplete: node 2 has replaced node 0 as the primary, but commits are blocked");
  expect_metric("commits_blocked 1");
  EXPECT_TRUE(http_.replies("/api/v1/status", "commits_blocked"));
  EXPECT_TRUE(write.running());
  cluster_.rebuild(1, 2);
  EXPECT_TRUE(write.answer().ok());
  expect_stored("n1");
  expect_logged("commits are no longer blocked");
}

TEST_F(SynchronousTest, a_stale_copy_under_the_listed_name_is_not_promoted) {
  start_mode("strict");
  cluster_.stop(1);
  expect_stored("n2");
  ASSERT_TRUE(insert());
  const std::string position = sql(0, "SELECT pg_current_wal_flush_lsn()");
  expect_value(0, "SELECT replay_lsn >= '" + position + "' FROM pg_stat_replication", "t");
  sql(0, "SELECT pg_create_logical_replication_slot('checked_since', 'pgoutput')");
  expect_status("warnings", "checked_since");
  const std::string data = cluster_.socket_folder() + "/n";
  kill_together(0, 2);
  std::filesystem::rename(data + "2/postgresql.auto.conf", data + "1/postgresql.auto.conf");
  remove_folder(data + "2");
  std::filesystem::rename(data + "1", data + "2");
  cluster_.start(2);
  expect_soon("it is up, and refused", [&] {
    return bool(has_text(console("PROMOTE NODE 2").message, "it may lack acknowledged commits"));
  });
  EXPECT_TRUE(is_standby(2));
}

TEST_F(SynchronousTest, a_canceled_wait_is_no_success) {
  start_mode("strict", {{"resolve_commit", "on"}});
  cluster_.stop(1);
  cluster_.stop(2);
  Connection client(weir_->conninfo());
  const auto cancel = [&] {
    expect_value(0, kWaiting, "1");
    EXPECT_EQ(PQrequestCancel(client.raw()), 1);
    std::string states;
    while (const ResultPtr result{PQgetResult(client.raw())})
      states += to_answer(result.get()).sqlstate;
    return states;
  };
  // The server's warning closes the connection. Without it, the cancel may just have been late.
  for (const auto& [level, state] : {std::pair{"notice", "08006"}, {"error", "08007"}}) {
    const auto connect = [&, level = level] {
      client = Connection(weir_->conninfo());
      client.must(std::string("SET client_min_messages = ") + level);
    };
    connect();
    PQsendQuery(client.raw(), kInsert);
    EXPECT_EQ(cancel(), state) << level;
    connect();
    PQsendQueryParams(client.raw(), kInsert, 0, nullptr, nullptr, nullptr, nullptr, 0);
    EXPECT_EQ(cancel(), state) << level;
    connect();
    client.must("BEGIN");
    client.must(kInsert);
    PQsendQuery(client.raw(), "COMMIT");
    EXPECT_EQ(cancel(), state) << level;
  }
  const Pending slow(client, "INSERT INTO written(v) SELECT pg_sleep(60)::text");
  expect_value(0, "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'", "1");
  PQrequestCancel(client.raw());
  EXPECT_EQ(slow.answer().sqlstate, "57014");
  EXPECT_EQ(client.value(kCount), "6") << "none was repeated, and the session goes on";

  weir_->set("query_timeout", "1");
  weir_->reload();
  Connection limited(weir_->conninfo());
  EXPECT_EQ(limited.exec_all(kInsert).at(0).sqlstate, "08007");
  EXPECT_EQ(sql(0, kCount), "6") << "a retry must not find the unconfirmed row";
  EXPECT_EQ(sql(0, kWaiting), "1");
}

TEST_F(SynchronousTest, planned_work_changes_the_list_first) {
  sql(0, "CREATE TABLE rows (id text); ALTER TABLE rows OWNER TO app");
  start_mode("on");
  Writers writers(weir_->conninfo(), "rows", 2, std::chrono::milliseconds(10));
  writers.expect_progress("the start");
  notice_of("SWITCHOVER TO 1");
  expect_stored("n2");
  notice_of("DRAIN NODE 2");
  EXPECT_EQ(list_of(1), "");
  cluster_.stop(2);
  writers.expect_progress("the stop");
  cluster_.start(2);
  notice_of("ATTACH NODE 2");
  expect_stored("n2");
  notice_of("SWITCHOVER TO 2");
  writers.expect_progress("the second switchover");
  writers.stop();
  EXPECT_TRUE(writers.errors().empty());
  EXPECT_EQ(writers.compare(cluster_.conninfo(2)), "");
}

TEST_F(SynchronousTest, commits_do_not_wait_for_a_paused_standby_after_a_switchover) {
  start_mode("on");
  sql(2, "SELECT pg_wal_replay_pause()");
  expect_logged("replay is paused on node 2");
  ASSERT_TRUE(insert());
  EXPECT_TRUE(has_text(notice_of("SWITCHOVER TO 1"), "replay is paused on node 2"));
  EXPECT_FALSE(weir_->logged("commits are blocked"));
  expect_status("automatic_promotion", "blocked");
  sql(2, "SELECT pg_wal_replay_resume()");
  expect_status("data_loss", "none");
}

TEST_F(SynchronousTest, namesakes_are_renamed_and_turning_the_mode_off_removes_the_list) {
  configure_all("primary_conninfo", cluster_.conninfo(0, "postgres") + " application_name=15/main");
  expect_value(0, "SELECT count(*) FROM pg_stat_replication WHERE application_name = '15/main'",
               "2");
  start({{"synchronous_mode", "on"}});
  expect_stored("pgweir_node_1 pgweir_node_2");
  // The set is stored before the list is changed, and that change would overwrite this one.
  expect_value(0, "SHOW synchronous_standby_names",
               R"(ANY 1 ( "pgweir_node_1", "pgweir_node_2" ))");
  configure(0, "synchronous_standby_names", "other");
  expect_logged("changed synchronous_standby_names from 'other'");
  expect_stored("pgweir_node_1 pgweir_node_2");
  weir_->stop();
  weir_->set("synchronous_mode", "off");
  weir_->start({"-D"});
  expect_value(0, "SHOW synchronous_standby_names", "");
}

TEST_F(SynchronousTest, turning_the_mode_off_restores_the_operators_list_if_it_can_be_met) {
  const std::string own = "FIRST 1 (n2)";
  const auto restart = [this](const char* mode) {
    weir_->stop();
    weir_->set("synchronous_mode", mode);
    weir_->start();
  };
  configure(0, "synchronous_standby_names", own);
  start({{"synchronous_mode", "on"}});
  expect_value(0, "SHOW synchronous_standby_names", R"(ANY 1 ( "n1", "n2" ))");
  restart("off");
  expect_value(0, "SHOW synchronous_standby_names", own);
  expect_stored("");
  restart("on");
  cluster_.stop(2);
  expect_value(0, "SHOW synchronous_standby_names", R"(ANY 1 ( "n1" ))");
  restart("off");
  expect_logged("is not restored to 'FIRST 1 (n2)'");
  EXPECT_TRUE(insert());
}

TEST_F(SynchronousTest, a_missing_privilege_is_named_and_writes_go_on) {
  sql(0, "CREATE ROLE promoter LOGIN IN ROLE pg_monitor");
  start({{"synchronous_mode", "on"}, {"recovery_user", "'promoter'"}});
  expect_status("warnings", "GRANT ALTER SYSTEM ON PARAMETER synchronous_standby_names");
  expect_status("data_loss", "possible");
  EXPECT_TRUE(has_text(doctor(), "PROBLEM  node 0: privileges for synchronous_mode"));
  EXPECT_TRUE(insert());
}

TEST_F(SynchronousTest, the_list_stays_while_the_set_cannot_be_stored) {
  start_mode("on");
  const std::string obstacle = weir_->folder() + "/pgpool_status";
  expect_soon("the file is blocked", [&] {
    std::error_code busy;
    std::filesystem::remove(obstacle, busy);
    return std::filesystem::create_directory(obstacle, busy);
  });
  cluster_.kill_hard(1);
  expect_status("warnings", "the status file cannot be written");
  EXPECT_EQ(list_of(0), "ANY 1 ( \"n1\", \"n2\" )");
  std::filesystem::remove(obstacle);
  expect_stored("n2");
}

TEST_F(SynchronousTest, a_second_proxy_without_the_watchdog_leaves_the_list_alone) {
  start_mode("on");
  const Pgweir second(cluster_, {{"synchronous_mode", "on"},
                                 {"recovery_user", "'postgres'"},
                                 {"backend_promote_priority1", "0"}});
  expect_soon("it reports the conflict", [&] { return second.logged("another pgweir manages"); });
  EXPECT_EQ(list_of(0), "ANY 1 ( \"n1\", \"n2\" )");
}

class SynchronousMembersTest : public ReplicationFixture {
protected:
  void make(std::size_t count, const std::string& mode_of_first = "on", Settings settings = {}) {
    settings.insert({{"use_watchdog", "on"},
                     {"admin_users", "'app'"},
                     {"auto_promote", "on"},
                     {"synchronous_mode", "off"},
                     {"recovery_user", "'postgres'"},
                     {"promote_delay", "100"},
                     {"promote_startup_delay", "0"}});
    for (std::size_t id = 0; id < count; ++id) {
      int port = reserve_port();
      for (int next = reserve_port(); next != port + 1; next = reserve_port()) port = next;
      settings["hostname" + std::to_string(id)] = "'127.0.0.1'";
      settings["wd_port" + std::to_string(id)] = std::to_string(port);
    }
    for (std::size_t id = 0; id < count; ++id) {
      settings["synchronous_mode"] = id == 0 ? mode_of_first : "on";
      members_.push_back(std::make_unique<Pgweir>(cluster_, settings, Pgweir::Unstarted{}));
      members_[id]->add_file("pgpool_node_id", std::to_string(id));
      members_[id]->launch();
    }
    for (const auto& member : members_) ASSERT_TRUE(member->wait_ready());
  }
  void expect_everywhere(const std::string& names) {
    for (const auto& member : members_) {
      expect_soon(
          "each member stores " + names,
          [&] { return !member->running() || stored_standbys(*member) == names; }, 3 * kPatience);
    }
  }
  Pgweir& one_that_logs(const std::string& text) {
    auto found = members_.end();
    const bool is_logged = expect_soon(
        text,
        [&] {
          found = std::ranges::find_if(members_, [&](const auto& member) {
            return member->running() && member->logged(text);
          });
          return found != members_.end();
        },
        3 * kPatience);
    return is_logged ? **found : *members_[0];
  }

  std::vector<std::unique_ptr<Pgweir>> members_;
};

TEST_F(SynchronousMembersTest, the_next_leader_of_three_knows_the_set) {
  make(3, "off");
  one_that_logs("another member has synchronous_mode = off");
  members_[0]->set("synchronous_mode", "on");
  members_[0]->reload();
  expect_everywhere("n1 n2");
  stall_sender("n1");
  Connection(members_[0]->conninfo()).must(kInsert);
  expect_everywhere("n2");
  kill_together(0, 2);
  for (const auto& member : members_) {
    expect_soon("every member reports it", [&] {
      return bool(has_text(failover_status(*member, "detail"), "node 2 is unavailable"));
    });
  }
  one_that_logs("no standby is promoted to replace node 0: node 2 is unavailable").stop();
  one_that_logs("no standby is promoted to replace node 0: node 2 is unavailable");
  cluster_.start(2);
  one_that_logs("failover complete: node 2");
  EXPECT_EQ(sql(2, kCount), "1");
  expect_everywhere("n1");
}

TEST_F(SynchronousMembersTest, both_members_report_the_objection_of_the_leader) {
  auto route = std::make_unique<Meddler>(cluster_.port(0));
  make(2, "on", {{"backend_port0", std::to_string(route->port())}});
  expect_everywhere("n1 n2");
  route.reset();
  for (const auto& member : members_) {
    expect_soon("every member reports it", [&] {
      return bool(has_text(failover_status(*member, "detail"), "still receives WAL"));
    });
  }
}

TEST_F(SynchronousMembersTest, the_empty_set_of_a_lone_member_wins) {
  make(2);
  expect_everywhere("n1 n2");
  members_[1]->stop();
  kill_together(1, 2);
  Connection(members_[0]->conninfo()).must(kInsert);
  members_[0]->stop();
  cluster_.kill_hard(0);
  cluster_.start(1);
  cluster_.start(2);
  for (const auto& member : members_) member->launch();
  one_that_logs("no standby is promoted to replace node 0: no synchronous standby");
  expect_everywhere("");
  EXPECT_TRUE(is_standby(1) && is_standby(2));
  cluster_.start(0);
  expect_everywhere("n1 n2");
  cluster_.kill_hard(0);
  one_that_logs("failover complete");
  EXPECT_EQ(sql(is_standby(1) ? 2 : 1, kCount), "1");
}

TEST_F(SynchronousMembersTest, a_lone_member_keeps_the_list_if_its_peer_could_promote) {
  make(2, "on", {{"wd_fence_command", "'/bin/true'"}});
  expect_everywhere("n1 n2");
  members_[1]->stop();
  cluster_.kill_hard(1);
  one_that_logs("wd_fence_command lets it promote alone");
  EXPECT_EQ(list_of(0), "ANY 1 ( \"n1\", \"n2\" )");
  Connection(members_[0]->conninfo()).must(kInsert);
  cluster_.kill_hard(0);
  cluster_.start(1);
  one_that_logs("failover complete: node 2");
  cluster_.kill_hard(1);
  Connection(members_[0]->conninfo()).must(kInsert);
  EXPECT_EQ(sql(2, kCount), "2");
}

} // namespace
} // namespace weir::test

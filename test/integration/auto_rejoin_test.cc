// The timer's command, `pgweir rejoin --auto`, beside a running pgweir.
#include <gtest/gtest.h>

#include "test/support/provoked_events.h"
#include "test/support/rejoin_fixture.h"
#include "test/support/scoped_folder.h"
#include "test/support/shown.h"

namespace weir::test {
namespace {

using namespace rejoining;

class AutoRejoinTest : public RejoinFixture {
protected:
  void start() {
    provoke("@outage");
    weir_ = std::make_unique<Pgweir>(cluster_, Settings{{"admin_users", "'app'"},
                                                        {"recovery_user", "'postgres'"},
                                                        {"auto_promote", "on"},
                                                        {"synchronous_mode", "off"},
                                                        {"backend_promote_priority2", "0"},
                                                        {"promote_delay", "100"}});
  }
  void console(const std::string& command) const {
    Connection(weir_->conninfo("app", "pgweir")).must(command);
  }
  Output timer(int node, Words options = {}) const {
    options.emplace_back("--auto");
    return rejoin(node, options);
  }
  void expect_requests(int node, const std::string& count) const {
    expect_soon(count + " requests", [&] {
      return sql(node, "SELECT count(*) FROM pg_stat_activity "
                       "WHERE application_name LIKE 'pgweir_follow%'") == count;
    });
  }
  std::string attempts_file(int node) const { return data(node) + "/pgweir_rejoin.attempts"; }
  void end_pause(int node) const {
    fs::last_write_time(attempts_file(node),
                        fs::file_time_type::clock::now() - std::chrono::minutes(1));
  }
  // A --bindir in which a shell script runs before one of the programs.
  static void link_programs(const ScopedFolder& folder, const std::string& name,
                            const std::string& script) {
    for (const auto& program : fs::directory_iterator(postgres_bin())) {
      if (program.path().filename() != name)
        fs::create_symlink(program.path(), folder.path(program.path().filename()));
    }
    folder.write(name,
                 "#!/bin/sh\n" + script + "\nexec " + postgres_bin() + "/" + name + " \"$@\"\n");
    fs::permissions(folder.path(name), fs::perms{0755});
  }
  void expect_in_use(int node) const {
    expect_soon("the node is up", [&] { return shown(*weir_, node, "reason").empty(); });
    EXPECT_FALSE(fs::exists(attempts_file(node)));
  }

  static constexpr const char* kUnrequested = "pgweir has not requested a rejoin";
  std::unique_ptr<Pgweir> weir_;
};

TEST_F(AutoRejoinTest, a_replaced_primary_becomes_a_standby_unless_failover_is_paused) {
  allow_rewind();
  start();
  EXPECT_TRUE(ends(timer(0), 0, "this server is the current primary"));
  EXPECT_EQ(timer(1, {"--quiet"}).out, "");
  cluster_.kill_hard(0);
  expect_soon("the failover", [&] { return weir_->logged("node 1 has replaced node 0"); });
  EXPECT_TRUE(ends(timer(0), 0, "this server is not running"));
  cluster_.start(0);
  sql(0, "INSERT INTO events VALUES ('lost')");
  sql(1, "INSERT INTO events VALUES ('new')");
  expect_requests(0, "1");
  console("PAUSE FAILOVER");
  expect_requests(0, "0");
  EXPECT_TRUE(ends(timer(0), 0, kUnrequested));
  console("RESUME FAILOVER");
  expect_requests(0, "1");

  sql(1, "SELECT pg_drop_replication_slot('pgweir_primary_2')");
  EXPECT_TRUE(ends(timer(0), 2, "no server that answers has pgweir's mark"));
  sql(1, "SELECT pg_create_physical_replication_slot('pgweir_primary_2')");
  EXPECT_TRUE(ends(timer(0), 0, "streams from " + address(1)));
  expect_follows(0, "new");
  expect_kept_row();
  expect_in_use(0);
}

TEST_F(AutoRejoinTest, a_standby_with_a_lost_slot_is_rebuilt_after_a_failed_attempt) {
  sql(0, "SELECT pg_create_physical_replication_slot('s1', true)");
  sql(1, "ALTER SYSTEM SET primary_slot_name = 's1'");
  cluster_.stop(1);
  for (const char* name : {"wal_keep_size", "max_slot_wal_keep_size"})
    sql(0, std::string("ALTER SYSTEM SET ") + name + " = 0");
  sql(0, "SELECT pg_reload_conf()");
  expect_soon("the slot is lost", [&] {
    sql(0, "SELECT pg_logical_emit_message(true, '', ''), pg_switch_wal()");
    cluster_.wait_replayed({2});
    sql(0, "CHECKPOINT");
    return sql(0, "SELECT wal_status FROM pg_replication_slots") == "lost";
  });
  sql(0, "ALTER SYSTEM RESET max_slot_wal_keep_size");
  sql(0, "SELECT pg_reload_conf()");
  sql(0, "INSERT INTO events VALUES ('new')");
  cluster_.start(1);
  start();
  expect_requests(1, "1");
  console("DETACH NODE 1");
  expect_requests(1, "0");
  EXPECT_TRUE(ends(timer(1), 0, kUnrequested));
  console("ATTACH NODE 1");
  expect_requests(1, "1");

  // As a rewind leaves it after a promotion by mistake.
  write_file(data(1) + "/pg_wal/000000020000000000000009", "");
  const ScopedFolder broken("programs");
  link_programs(broken, "pg_basebackup", "exit 1");
  EXPECT_TRUE(ends(timer(1, {"--bindir", broken.path()}), 1, "pg_basebackup failed"));
  EXPECT_TRUE(ends(timer(1), 1, "attempt 1 has failed: pg_basebackup failed"));
  end_pause(1);
  EXPECT_TRUE(ends(timer(1, {"--bindir", postgres_bin()}), 0, "streams from " + address(0)));
  expect_follows(1, "new");
  expect_in_use(1);
}

TEST_F(AutoRejoinTest, a_server_that_is_stopped_during_the_plan_stays_stopped) {
  start();
  console("SWITCHOVER TO 1");
  expect_requests(0, "1");
  const ScopedFolder slow("programs");
  link_programs(slow, "postgres",
                "[ \"$2\" != primary_slot_name ] || " + postgres_bin() + "/pg_ctl stop -s -D " +
                    data(0) + " 2>/dev/null");
  EXPECT_TRUE(ends(timer(0, {"--bindir", slow.path()}), 0, "the server was stopped"));
  EXPECT_FALSE(fs::exists(data(0) + "/standby.signal"));
  EXPECT_TRUE(ends(timer(0), 0, "this server is not running"));
}

TEST_F(AutoRejoinTest, a_detached_primary_is_left_alone_even_after_a_restart_of_pgweir) {
  start();
  console("DETACH NODE 0");
  expect_soon("the mark", [&] {
    return sql(0, "SELECT count(*) FROM pg_replication_slots WHERE slot_name ~ 'detached'") == "1";
  });
  weir_->stop();
  weir_->launch();
  expect_requests(0, "1");
  EXPECT_TRUE(ends(timer(0), 0, "an operator has detached this server"));
  EXPECT_TRUE(ends(rejoin(0), 0, "streams from " + address(1)));
  expect_in_use(0);
  EXPECT_EQ(sql(0, "SELECT count(*) FROM pg_replication_slots"), "0");
}

} // namespace
} // namespace weir::test

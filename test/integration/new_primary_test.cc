// Every new primary passes one test, whoever has chosen it, and only FORCE accepts a loss.
#include <filesystem>

#include "test/support/replication_fixture.h"

namespace weir::test {
namespace {

namespace fs = std::filesystem;

class NewPrimaryTest : public ReplicationFixture {
protected:
  void start_waiting(Settings settings = {}) {
    settings.insert({{"query_wait_timeout", "1"}, {"server_login_wait", "1"}});
    start(settings);
  }
  std::string data_of(int node) const {
    return cluster_.socket_folder() + "/n" + std::to_string(node);
  }
  std::string status_file() const { return weir_->folder() + "/pgpool_status"; }
  void take_snapshot() {
    cluster_.stop(0);
    ASSERT_EQ(run({.argv = {"/bin/cp", "-a", data_of(0), data_of(0) + ".old"}}).code, 0);
    cluster_.start(0);
    cluster_.wait_streaming();
  }
  void restore_snapshot() {
    remove_folder(data_of(0));
    fs::rename(data_of(0) + ".old", data_of(0));
    cluster_.start(0);
  }
  // Returns when pgweir has stored a position that includes the row.
  void insert_and_store() {
    ASSERT_TRUE(insert());
    const std::uint64_t end = std::stoull(sql(0, "SELECT pg_current_wal_flush_lsn() - '0/0'"));
    expect_soon("the position is stored", [&] {
      const std::string file = read_file(status_file());
      const std::size_t at = file.find("# replicated: ");
      return at != std::string::npos && std::stoull(file.substr(at + 14)) >= end;
    });
  }
  void expect_refused(int node) const {
    const std::string command = "PROMOTE NODE " + std::to_string(node) + " FORCE";
    // Without any usable node, the login fails instead.
    expect_soon("a client is told of " + command, [&] {
      Connection client(weir_->conninfo());
      if (client.ok()) EXPECT_FALSE(client.exec("INSERT INTO written(v) VALUES ('counted')").ok());
      return bool(has_text(client.error(), command));
    });
  }
  // Replaces the primary by an empty server, which pgweir must not use, also after its restart.
  void expect_empty_primary_refused() {
    start_waiting({{"sr_check_user", "'postgres'"}, {"sr_check_database", "'postgres'"}});
    ASSERT_TRUE(insert());
    cluster_.wait_replayed();
    cluster_.stop(0);
    remove_folder(data_of(0));
    ASSERT_EQ(run({.argv = {postgres_bin() + "/initdb", "-D", data_of(0), "-U", "postgres", "-A",
                            "trust", "--no-sync"},
                   .folder = cluster_.socket_folder()})
                  .code,
              0);
    cluster_.start(0);
    for (const bool restarts : {false, true}) {
      if (restarts) weir_->stop();
      if (restarts) weir_->start();
      expect_soon("it is excluded", [this] { return weir_->logged("belongs to another cluster"); });
      EXPECT_FALSE(creates_table());
    }
  }
  bool creates_table() const {
    return Connection(weir_->conninfo("postgres", "postgres")).exec("CREATE TABLE made ()").ok();
  }
  void expect_primary(int node) const {
    expect_soon("a write succeeds", [this] { return insert(); });
    EXPECT_EQ(shown(*weir_, node, "role"), "primary");
  }
};

TEST_F(NewPrimaryTest, a_copy_that_lacks_rows_waits_for_the_real_primary) {
  start_waiting();
  stop_streaming(2);
  ASSERT_TRUE(insert());
  cluster_.wait_replayed({1});
  cluster_.stop(0);
  cluster_.promote(2);
  expect_reason(2, "PROMOTE NODE 2 FORCE");
  expect_refused(2);
  for (const char* command : {"ATTACH NODE 2", "PROMOTE NODE 2"})
    EXPECT_TRUE(has_text(console(command).message, "PROMOTE NODE 2 FORCE"));
  EXPECT_TRUE(has_text(run_pcp(*weir_, {"pcp_promote_node", "2"}).out, "PROMOTE NODE 2 FORCE"));
  weir_->stop();
  weir_->start({"-D"});
  expect_refused(2);
  cluster_.start(0);
  expect_primary(0);
  EXPECT_EQ(sql(0, kCount), "2");
}

TEST_F(NewPrimaryTest, a_primary_from_an_older_snapshot_needs_force) {
  take_snapshot();
  start_waiting();
  sql(0, "CREATE TABLE filler AS SELECT generate_series(1, 10000)");
  insert_and_store();
  weir_->stop();
  for (int node = 0; node < kNodes; ++node) cluster_.kill_hard(node);
  restore_snapshot();
  weir_->start();
  expect_refused(0);
  // No server is usable, so none could check a password.
  const Output forced = run(
      {.argv = {weir_->binary(), "console", "-f", weir_->config_file(), "PROMOTE NODE 0 FORCE"}});
  EXPECT_EQ(forced.code, 0) << forced.out;
  expect_primary(0);
  weir_->stop();
  weir_->start();
  expect_primary(0);
}

TEST_F(NewPrimaryTest, without_a_record_the_standbys_expose_an_older_snapshot) {
  take_snapshot();
  start_waiting();
  sql(0, "CREATE TABLE filler AS SELECT generate_series(1, 10000)");
  ASSERT_TRUE(insert());
  cluster_.wait_replayed();
  weir_->stop();
  fs::remove(status_file());
  cluster_.kill_hard(0);
  restore_snapshot();
  weir_->start();
  expect_refused(0);
  expect_soon("the warning has the remedy", [this] {
    return bool(has_text(console("SHOW WARNINGS").text(), "PROMOTE NODE 0 FORCE"));
  });
  EXPECT_TRUE(has_text(console("PROMOTE NODE 1").message, "node 0 is still writable"));
  cluster_.kill_hard(0);
  expect_soon("the promotion", [this] { return console("PROMOTE NODE 1").ok(); });
  expect_primary(1);
  EXPECT_EQ(sql(1, kCount), "2");
}

TEST_F(NewPrimaryTest, a_standby_replaces_a_primary_that_was_initialized_again) {
  expect_empty_primary_refused();
  cluster_.stop(0);
  expect_soon("the promotion", [this] { return console("PROMOTE NODE 1").ok(); });
  expect_primary(1);
  EXPECT_EQ(sql(1, kCount), "2");
}

TEST_F(NewPrimaryTest, a_primary_that_was_initialized_again_serves_once_the_standbys_are_stopped) {
  expect_empty_primary_refused();
  cluster_.stop(1);
  cluster_.stop(2);
  expect_soon("a write succeeds", [this] { return creates_table(); });
}

TEST_F(NewPrimaryTest, another_tools_failover_needs_no_operator_and_its_loss_is_reported) {
  start_waiting();
  stop_streaming(2);
  ASSERT_TRUE(insert());
  cluster_.wait_replayed({1});
  stop_streaming(1);
  ASSERT_TRUE(insert());
  for (const int node : {1, 2}) expect_reason(node, "stopped receiving WAL");
  cluster_.kill_hard(0);
  cluster_.promote(1);
  expect_primary(1);
  expect_logged("bytes of WAL that the old primary had not sent to any standby");
}

TEST_F(NewPrimaryTest, without_a_record_a_writable_server_needs_evidence) {
  start_waiting();
  ASSERT_TRUE(console("SWITCHOVER TO 1").ok());
  ASSERT_TRUE(insert());
  weir_->stop();
  for (int node = 0; node < kNodes; ++node) cluster_.stop(node);
  fs::remove(status_file());
  cluster_.start(0);
  configure(0, "default_transaction_read_only", "off");
  weir_->start();
  expect_refused(0);
  EXPECT_TRUE(weir_->logged("node 1 has not answered"));
  cluster_.start(2);
  cluster_.start(1);
  expect_primary(1);
  EXPECT_EQ(sql(1, kCount), "2");
}

TEST_F(NewPrimaryTest, attach_does_not_bring_back_the_old_primary) {
  start_waiting();
  cluster_.stop(0);
  expect_soon("node 1 is promoted", [this] { return console("PROMOTE NODE 1").ok(); });
  ASSERT_TRUE(insert());
  cluster_.start(0);
  cluster_.stop(1);
  expect_refused(0);
  EXPECT_TRUE(has_text(console("ATTACH NODE 0").message, "PROMOTE NODE 0 FORCE"));
  cluster_.start(1);
  expect_primary(1);
  EXPECT_EQ(sql(1, kCount), "2");
}

TEST_F(NewPrimaryTest, promote_refuses_a_standby_that_lacks_rows_of_another) {
  start_waiting();
  stall_sender("n1");
  ASSERT_TRUE(insert());
  cluster_.wait_replayed({2});
  cluster_.kill_hard(0);
  expect_soon("node 1 is refused", [this] {
    return bool(has_text(console("PROMOTE NODE 1").message, "node 2 has WAL that it lacks"));
  });
  EXPECT_TRUE(is_standby(1));
  EXPECT_TRUE(console("PROMOTE NODE 2").ok());
  EXPECT_EQ(count(), "1");
}

} // namespace
} // namespace weir::test

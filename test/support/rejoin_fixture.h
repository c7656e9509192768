// A cluster on which `pgweir rejoin` runs with a role that is not a superuser.
#pragma once

#include <gtest/gtest.h>

#include <filesystem>

#include "test/support/pgweir.h"

namespace weir::test::rejoining {

namespace fs = std::filesystem;
using Words = std::vector<std::string>;

inline testing::AssertionResult ends(const Output& output, int code, const std::string& text) {
  if (output.code == code && output.out.find(text) != std::string::npos)
    return testing::AssertionSuccess();
  return testing::AssertionFailure() << "exit status " << output.code << ":\n" << output.out;
}

inline SpawnOptions rejoin_command(const std::string& directory, const std::string& conninfo,
                                   const Words& options = {}) {
  SpawnOptions command;
  command.argv = {program_under_test(), "rejoin", "-D", directory, conninfo};
  command.argv.insert(command.argv.end(), options.begin(), options.end());
  command.as_server_user = false;
  command.environment["PGPASSWORD"] = "of another role"; // the started server must not inherit it
  command.environment["PATH"] = postgres_bin() + ":/usr/sbin:/usr/bin";
  // LeakSanitizer fails in a process that has changed its user.
  if (run_as().other) command.environment["LSAN_OPTIONS"] = "detect_leaks=0";
  return command;
}

inline std::string servers_of(const Cluster& cluster) {
  return "host=127.0.0.1,127.0.0.1,127.0.0.1 port=" + std::to_string(cluster.port(0)) + "," +
         std::to_string(cluster.port(1)) + "," + std::to_string(cluster.port(2));
}

class RejoinFixture : public testing::Test {
protected:
  RejoinFixture() {
    sql(0,
        "CREATE ROLE weir_rejoin LOGIN REPLICATION; CREATE TABLE events (v text); "
        "GRANT EXECUTE ON FUNCTION pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), "
        "pg_read_binary_file(text), pg_read_binary_file(text, bigint, bigint, boolean) TO weir_rejoin");
    cluster_.wait_replayed();
  }

  // A server that rejoin has started is not a child of the test.
  void TearDown() override {
    for (int node = 0; node < kNodes; ++node) stop_at_once(data(node));
    for (const std::string& copy : kept()) stop_at_once(copy);
  }
  static Output pg_ctl(const std::string& directory, const Words& words) {
    SpawnOptions command;
    command.argv = {postgres_bin() + "/pg_ctl", "-D", directory};
    command.argv.insert(command.argv.end(), words.begin(), words.end());
    return run(command);
  }
  static void stop_at_once(const std::string& directory) {
    const pid_t pid = std::atoi(read_file(directory + "/postmaster.pid").c_str());
    if (pid <= 0 || command_line(pid).find(directory) == std::string::npos) return;
    ::kill(pid, SIGQUIT);
    wait_until([&] { return !process_exists(pid); });
  }

  std::string data(int node) const {
    return cluster_.socket_folder() + "/n" + std::to_string(node);
  }
  std::string address(int node) const { return "127.0.0.1:" + std::to_string(cluster_.port(node)); }
  std::string sql(int node, const std::string& text) const {
    const Answer answer = Connection(cluster_.conninfo(node, "postgres", "postgres")).exec(text);
    EXPECT_TRUE(answer.ok()) << text << ": " << answer.text();
    return answer.value();
  }
  SpawnOptions command(int node, const Words& options = {}) const {
    return rejoin_command(data(node), servers_of(cluster_) + " user=weir_rejoin password=s3cret",
                          options);
  }
  Output rejoin(int node, const Words& options = {}) const {
    Output output = run(command(node, options));
    EXPECT_EQ(output.out.find("s3cret"), std::string::npos);
    return output;
  }
  Words kept(const char* kind = ".replaced.") const {
    Words found;
    for (const auto& entry : fs::directory_iterator(cluster_.socket_folder())) {
      if (entry.path().string().find(kind) != std::string::npos) found.push_back(entry.path());
    }
    return found;
  }

  void allow_rewind() {
    for (int node = 0; node < kNodes; ++node) {
      sql(node, "ALTER SYSTEM SET full_page_writes = on");
      sql(node, "SELECT pg_reload_conf()");
    }
    sql(0, "ALTER SYSTEM SET wal_log_hints = on");
    cluster_.stop(0);
    cluster_.start(0);
    cluster_.wait_replayed();
  }
  // Node 1 replaces node 0, which has a row of its own and has crashed. Node 2 is stopped.
  void fail_over() {
    cluster_.stop(2);
    cluster_.promote(1);
    sql(1, "SELECT pg_create_physical_replication_slot('pgweir_primary_2')");
    sql(0, "INSERT INTO events VALUES ('lost')");
    cluster_.kill_hard(0);
    sql(1, "INSERT INTO events VALUES ('new')");
  }
  void expect_follows(int node, const std::string& rows) const {
    EXPECT_EQ(sql(node, "SELECT pg_is_in_recovery()"), "t");
    EXPECT_EQ(sql(node, "SHOW default_transaction_read_only"), "off");
    expect_soon("it has the primary's rows",
                [&] { return sql(node, "SELECT string_agg(v, ',') FROM events") == rows; });
    EXPECT_FALSE(fs::exists(data(node) + "/pgweir_rejoin"));
  }
  void expect_kept_row() const {
    ASSERT_EQ(kept().size(), 1U);
    const std::string copy = kept()[0];
    ASSERT_EQ(pg_ctl(copy, {"start", "-l", copy + "/log"}).code, 0) << read_file(copy + "/log");
    Connection old("host=" + copy + " port=5432 user=postgres dbname=postgres");
    EXPECT_EQ(old.value("SELECT v FROM events"), "lost");
    EXPECT_EQ(old.value("SELECT pg_is_in_recovery()"), "t");
  }

  Cluster cluster_;
};

} // namespace weir::test::rejoining

// Standbys that are beyond repair are rebuilt with the scripts of etc/, while everybody works on;
// and the operator's commands for nodes that come and go.
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "test/support/load.h"
#include "test/support/paths.h"
#include "test/support/shown.h"

namespace weir::test {
namespace {

namespace fs = std::filesystem;

class RecoveryTest : public testing::Test {
protected:
  std::string data(int node) const {
    return cluster_.socket_folder() + "/n" + std::to_string(node);
  }

  void start(Settings settings = {}) {
    settings.insert({{"admin_users", "'postgres'"},
                     {"recovery_user", "'postgres'"},
                     {"recovery_1st_stage_command", "'recovery_1st_stage'"},
                     {"recovery_timeout", "60"},
                     {"recovery_database", "'postgres'"},
                     {"pcp_listen_addresses", "'127.0.0.1'"},
                     {"pcp_port", std::to_string(pcp_port_)},
                     {"auto_promote", "off"}});
    for (int node = 0; node < kNodes; ++node)
      settings["backend_data_directory" + std::to_string(node)] = "'" + data(node) + "'";
    // The recovered servers are not started with the options that the cluster's have.
    sql(0, "ALTER SYSTEM SET unix_socket_directories = '" + cluster_.socket_folder() + "'");
    weir_ = std::make_unique<Pgweir>(cluster_, settings);
    weir_->add_file("pcp.conf", "op:5ebe2294ecd0e0f08eab7690d2a6ee69\n"); // "secret"
    weir_->add_file("pcppass", "*:*:op:secret\n");
    for (const char* name : {"/pcp.conf", "/pcppass"}) give_to_server_user(weir_->folder() + name);
  }

  // A copy that the servers' user may run.
  std::string weir_binary() const {
    const std::string copy = cluster_.socket_folder() + "/pgweir";
    fs::copy_file(program_under_test(), copy, fs::copy_options::skip_existing);
    return copy;
  }
  void install(const std::string& sample, const std::string& path, bool rewind = false) const {
    std::string text = read_file(test::source_dir() + "/etc/" + sample);
    const std::string setting = "\nrewind=no\n";
    if (rewind) text.replace(text.find(setting), setting.size(), "\nrewind=yes\n");
    const std::string program = "\npgweir=pgweir";
    text.replace(text.find(program), program.size(), "\npgweir=" + weir_binary());
    write_file(path, text);
    ::chmod(path.c_str(), 0755);
    give_to_server_user(path);
  }
  void install_extension(int primary, bool rewind = false) {
    install("recovery_1st_stage.sample", data(primary) + "/recovery_1st_stage", rewind);
    install("pgpool_remote_start.sample", data(primary) + "/pgpool_remote_start");
    Connection server(cluster_.conninfo(primary, "postgres", "postgres"));
    server.must("CREATE EXTENSION IF NOT EXISTS pgpool_recovery");
  }
  static bool have_extension() {
    SpawnOptions options;
    options.argv = {"/bin/sh", "-c",
                    "test -e \"$(" + postgres_bin() +
                        "/pg_config --sharedir)/extension/pgpool_recovery.control\""};
    return run(options).code == 0;
  }

  std::string sql(int node, const std::string& text) const {
    Connection server(cluster_.conninfo(node, "postgres", "app"));
    const Answer answer = server.exec(text);
    EXPECT_TRUE(answer.ok()) << text << ": " << answer.text() << server.error();
    return answer.value();
  }
  // "waiting": nobody has a connection there yet.
  bool in_use(int node) const {
    const std::string status = shown(*weir_, node, "status");
    return status == "up" || status == "waiting";
  }
  Output pcp_recovery_node(int node) const {
    SpawnOptions options;
    options.argv = {program_under_test("pcp_recovery_node"),
                    "-h",
                    "127.0.0.1",
                    "-p",
                    std::to_string(pcp_port_),
                    "-U",
                    "op",
                    "-w",
                    std::to_string(node)};
    options.environment = {{"PCPPASSFILE", weir_->folder() + "/pcppass"}};
    options.folder = weir_->folder();
    return run(options);
  }
  Answer recover(int node) {
    Connection console(weir_->conninfo("postgres", "pgweir"));
    return console.exec("RECOVER NODE " + std::to_string(node));
  }
  // What the script has kept of a node.
  std::vector<std::string> replaced(int node) const {
    std::vector<std::string> found;
    for (const auto& entry : fs::directory_iterator(cluster_.socket_folder()))
      if (entry.path().string().rfind(data(node) + ".replaced.", 0) == 0)
        found.push_back(entry.path());
    return found;
  }
  // Node 0 was the primary and has rows that nobody else has; node 1 is it now, and has one of its
  // own.
  void change_primary(bool rewind) {
    for (int node = 0; node < kNodes; ++node) sql(node, "ALTER SYSTEM SET full_page_writes = on");
    sql(0, "ALTER SYSTEM SET wal_log_hints = on");
    cluster_.stop(0);
    cluster_.start(0);
    sql(1, "SELECT pg_reload_conf()");
    cluster_.wait_streaming();
    sql(0, "CREATE TABLE diverged (v text)");
    install_extension(0, rewind);
    cluster_.wait_replayed();
    start();
    cluster_.stop(2);
    cluster_.wait_replayed({1});
    cluster_.stop(1);
    sql(0, "INSERT INTO diverged SELECT 'only here ' || i FROM generate_series(1, 5000) i");
    cluster_.kill_hard(0);
    cluster_.start(1);
    cluster_.promote(1);
    install_extension(1, rewind);
    sql(1, "INSERT INTO diverged VALUES ('the new primary')");
    sql(1, "ALTER SYSTEM SET unix_socket_directories = '" + cluster_.socket_folder() + "'");
    expect_soon("it is the primary", [&] {
      return shown(*weir_, 1, "role") == "primary" && in_use(1) && is_down(*weir_, 0);
    });
  }
  void expect_recovered_from_new_primary() {
    EXPECT_TRUE(in_use(0)) << shown(*weir_, 0, "status");
    EXPECT_EQ(shown(*weir_, 0, "role"), "standby");
    expect_soon("it has the rows of the new primary alone", [&] {
      return sql(0, "SELECT string_agg(v, ',') FROM diverged") == "the new primary";
    });
  }

  // Its server was started by a script: it is nobody's child.
  void TearDown() override {
    weir_.reset();
    for (int node = 0; node < kNodes; ++node) {
      const pid_t pid = std::atoi(read_file(data(node) + "/postmaster.pid").c_str());
      if (pid <= 0 || command_line(pid).find(data(node)) == std::string::npos) continue;
      ::kill(pid, SIGQUIT);
      wait_until([&] { return !process_exists(pid); });
    }
  }

  Cluster cluster_;
  int pcp_port_ = reserve_port();
  std::unique_ptr<Pgweir> weir_;
};

TEST_F(RecoveryTest, a_broken_standby_is_copied_while_all_work_on) {
  if (!have_extension()) GTEST_SKIP() << "the extension pgpool_recovery is not installed";
  install_extension(0);
  start();
  sql(0, "CREATE TABLE recovered (v int)");
  Load load;
  load.statement = "SELECT v FROM plain WHERE id = 1";
  load.add(weir_->conninfo(), 4);
  expect_soon("all are served", [&] { return load.all_served(20); });
  cluster_.kill_hard(1);
  fs::resize_file(data(1) + "/global/pg_control", 0);
  fs::remove_all(data(1) + "/base");
  expect_soon("it is seen", [&] { return is_down(*weir_, 1); });
  sql(0, "INSERT INTO recovered VALUES (7)");

  const Answer answer = recover(1);
  ASSERT_TRUE(answer.ok()) << answer.text() << cluster_.log(0);
  EXPECT_EQ(answer.tag, "RECOVER");
  EXPECT_TRUE(in_use(1)) << shown(*weir_, 1, "status");
  EXPECT_EQ(shown(*weir_, 1, "reason"), "");
  EXPECT_EQ(sql(1, "SELECT pg_is_in_recovery()"), "t");
  expect_soon("it has what was written meanwhile",
              [&] { return sql(1, "SELECT v FROM recovered") == "7"; });
  EXPECT_EQ(sql(0, "SELECT active FROM pg_replication_slots WHERE slot_name = 'pgweir_node_1'"),
            "t");
  EXPECT_EQ(replaced(1).size(), 1U);
  Connection reader(weir_->conninfo());
  expect_soon("it is read from", [&] {
    return weir_->node_of(reader, "SELECT v FROM plain WHERE id = 2") == 1 ||
           (reader = Connection(weir_->conninfo()), false);
  });
  load.stop();
  EXPECT_EQ(load.errors(), "");
}

// By PCP, as operators do.
TEST_F(RecoveryTest, what_only_a_former_primary_had_is_kept) {
  if (!have_extension()) GTEST_SKIP() << "the extension pgpool_recovery is not installed";
  change_primary(false);
  // It was never a standby, so it has no name yet for which commits could wait.
  sql(1, "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (n0, \"n1\")'");
  sql(1, "SELECT pg_reload_conf()");
  const Output output = pcp_recovery_node(0);
  ASSERT_EQ(output.code, 0) << output.out << cluster_.log(1);
  EXPECT_NE(output.out.find("Command Successful"), std::string::npos) << output.out;
  expect_recovered_from_new_primary();
  EXPECT_EQ(sql(1, "SELECT sync_state FROM pg_stat_replication WHERE application_name = 'n0'"),
            "quorum");
  ASSERT_EQ(replaced(0).size(), 1U);
  SpawnOptions single;
  single.argv = {"/bin/sh", "-c",
                 "rm " + replaced(0)[0] +
                     "/standby.signal; echo 'SELECT count(*) FROM diverged' | " + postgres_bin() +
                     "/postgres --single -D " + replaced(0)[0] + " app"};
  EXPECT_NE(run(single).out.find("count = \"5000\""), std::string::npos);
  // Once more it is refused: it is in use.
  EXPECT_NE(recover(0).message.find("is in use: detach it first"), std::string::npos);
  EXPECT_NE(pcp_recovery_node(0).out.find("is in use: detach it first"), std::string::npos);
}

TEST_F(RecoveryTest, a_former_primary_is_rewound_if_that_is_wanted) {
  if (!have_extension()) GTEST_SKIP() << "the extension pgpool_recovery is not installed";
  change_primary(true);
  const Answer answer = recover(0);
  ASSERT_TRUE(answer.ok()) << answer.text() << cluster_.log(1);
  EXPECT_NE(cluster_.log(1).find("running pg_rewind"), std::string::npos);
  EXPECT_EQ(cluster_.log(1).find("pg_basebackup"), std::string::npos) << cluster_.log(1);
  expect_recovered_from_new_primary();
  EXPECT_EQ(replaced(0).size(), 1U) << "it had rows of its own";
}

TEST_F(RecoveryTest, scripts_run_here_and_fail_and_run_again) {
  start({{"recovery_1st_stage_command", "'stage/first'"}});
  const std::string folder = weir_->folder() + "/stage";
  fs::create_directory(folder);
  give_to_server_user(folder);
  EXPECT_NE(recover(1).message.find("is in use"), std::string::npos);
  EXPECT_NE(recover(0).message.find("primary server cannot be recovered"), std::string::npos);
  Connection console(weir_->conninfo("postgres", "pgweir"));
  console.must("DETACH NODE 1");
  EXPECT_NE(recover(1).message.find("no extension pgpool_recovery"), std::string::npos);

  write_file(folder + "/first", "#!/bin/sh\necho \"got $*\"\nwhile [ ! -e " + folder +
                                    "/go ]; do sleep 0.05; done\necho 'no room'; exit 3\n");
  ::chmod((folder + "/first").c_str(), 0755);
  ASSERT_EQ(PQsendQuery(console.raw(), "RECOVER NODE 1"), 1);
  PQflush(console.raw());
  expect_soon("it is told", [&] {
    return shown(*weir_, 1, "reason") ==
           "it is being recovered: running stage/first to copy node 0";
  });
  EXPECT_NE(recover(2).message.find("only one recovery can run at a time"), std::string::npos);
  write_file(folder + "/go", "");
  const ResultPtr result(PQgetResult(console.raw()));
  EXPECT_EQ(to_answer(result.get()).message, "the script ended with exit code 3: no room");
  EXPECT_TRUE(is_down(*weir_, 1));
  EXPECT_EQ(shown(*weir_, 1, "reason"),
            "recovery failed: the script ended with exit code 3: no room");
  EXPECT_TRUE(weir_->logged("recovery of node 1: got " + data(0) + " 127.0.0.1 " + data(1) + " " +
                            std::to_string(cluster_.port(0)) + " 1 " +
                            std::to_string(cluster_.port(1)) + " 127.0.0.1"));
  EXPECT_TRUE(weir_->logged("recovery of node 1: no room"));

  // One that hangs is given up by who attaches the node.
  fs::remove(folder + "/go");
  Connection another(weir_->conninfo("postgres", "pgweir"));
  ASSERT_EQ(PQsendQuery(another.raw(), "RECOVER NODE 1"), 1);
  PQflush(another.raw());
  expect_soon("it runs",
              [&] { return shown(*weir_, 1, "reason").find("to copy node") != std::string::npos; });
  Connection(weir_->conninfo("postgres", "pgweir")).must("ATTACH NODE 1");
  const ResultPtr given_up(PQgetResult(another.raw()));
  EXPECT_EQ(to_answer(given_up.get()).message, "the node was attached during the recovery");
  expect_soon("it is used", [&] { return in_use(1) && shown(*weir_, 1, "reason").empty(); });

  Connection(weir_->conninfo("postgres", "pgweir")).must("DETACH NODE 1");
  EXPECT_EQ(shown(*weir_, 1, "reason"), "it is detached");

  // The same with the real ones. The first time the server cannot be started.
  install("recovery_1st_stage.sample", folder + "/first");
  write_file(folder + "/pgpool_remote_start", "#!/bin/sh\necho 'cannot start it' >&2\nexit 1\n");
  ::chmod((folder + "/pgpool_remote_start").c_str(), 0755);
  cluster_.stop(1);
  EXPECT_EQ(recover(1).message, "the script ended with exit code 1: cannot start it");
  EXPECT_EQ(shown(*weir_, 1, "reason"),
            "recovery failed: the script ended with exit code 1: cannot start it");
  EXPECT_TRUE(weir_->logged("recovery of node 1: cannot start it"));
  install("pgpool_remote_start.sample", folder + "/pgpool_remote_start");
  const Answer answer = recover(1);
  EXPECT_TRUE(answer.ok()) << answer.text();
  EXPECT_TRUE(in_use(1)) << shown(*weir_, 1, "status");
}

// A script that writes down its arguments: what the letters stand for, when a standby is lost, is
// back, and when the primary is lost.
TEST_F(RecoveryTest, commands_for_nodes_that_go_and_come) {
  const std::string file = cluster_.socket_folder() + "/commands";
  write_file(file + ".sh", "#!/bin/sh\n(printf '[%s]' \"$@\"; echo) >> " + file + "\n");
  const std::string script = "/bin/sh " + file + ".sh ";
  const std::string letters = "%d %h %p %D %m %H %r %R %M %P %N %S 100%%";
  const std::string promote = postgres_bin() + "/pg_ctl -s -D %R promote";
  start({{"failover_command", "'" + script + "lost " + letters + "'"},
         {"failback_command", "'" + script + "back %d; echo told; exit 4'"},
         {"primary_failover_command", "'" + script + "primary " + letters + " && " + promote + "'"},
         {"follow_primary_command", "'" + script + "follow " + letters + "'"}});
  const auto told = [&](const std::vector<std::string>& words) {
    std::string line;
    for (const std::string& word : words) line += "[" + word + "]";
    return read_file(file).find(line + "\n") != std::string::npos;
  };
  const std::string host = "127.0.0.1";
  const auto port = [&](int node) { return std::to_string(cluster_.port(node)); };
  cluster_.kill_hard(1);
  expect_soon("a standby is lost", [&] {
    return told({"lost", "1", host, port(1), data(1), "0", host, port(0), data(0), "0", "0", host,
                 port(0), "100%"});
  });
  cluster_.start(1);
  expect_soon("it is back", [&] { return told({"back", "1"}); });
  expect_soon("how that ended", [&] {
    return weir_->logged("failback_command for node 1: told") &&
           weir_->logged("failback_command for node 1 ended with exit code 4");
  });
  Connection client(weir_->conninfo());
  client.must("SELECT 1");
  cluster_.kill_hard(0);
  expect_soon("another is the primary", [&] {
    return shown(*weir_, 0, "role") != "primary" &&
           (shown(*weir_, 1, "role") == "primary" || shown(*weir_, 2, "role") == "primary");
  });
  const int now = shown(*weir_, 1, "role") == "primary" ? 1 : 2;
  const int other = 3 - now;
  EXPECT_TRUE(told({"primary", "0", host, port(0), data(0), std::to_string(now), host, port(now),
                    data(now), "0", "0", host, port(0), "100%"}))
      << read_file(file);
  expect_soon("the others are told", [&] {
    return told({"follow", std::to_string(other), host, port(other), data(other),
                 std::to_string(now), host, port(now), data(now), "0", "0", host, port(0), "100%"});
  });
  expect_soon("clients write",
              [&] { return client.exec("CREATE TABLE IF NOT EXISTS written_after (v int)").ok(); });
  EXPECT_FALSE(told({"lost", "0"}));
}

// It hangs, and so does what it has started: both are ended, and pgweir goes on meanwhile.
TEST_F(RecoveryTest, a_command_that_hangs) {
  const std::string file = cluster_.socket_folder() + "/hangs";
  start({{"failover_command", "'sleep 1000 & echo $! > " + file + "; wait'"},
         {"failover_command_timeout", "2"}});
  cluster_.kill_hard(1);
  expect_soon("it runs", [&] { return std::atoi(read_file(file).c_str()) > 0; });
  const pid_t sleeper = std::atoi(read_file(file).c_str());
  Connection(weir_->conninfo()).must("SELECT 1");
  expect_soon("it is killed", [&] {
    return weir_->logged("failover_command for node 1 took longer than 2 s and was killed");
  });
  expect_soon("and what it has started", [&] { return !process_exists(sleeper); });

  // For the primary: it has done nothing, and the servers are believed, not the command.
  cluster_.start(1);
  expect_soon("it is back", [&] { return in_use(1); });
  cluster_.kill_hard(0);
  expect_soon("it is killed", [&] {
    return weir_->logged("failover_command for node 0 took longer than 2 s and was killed");
  });
  expect_soon("that is told", [&] {
    return weir_->logged("the failover command has run, but no server has become writable");
  });
  cluster_.start(0);
  expect_soon("the same goes on",
              [&] { return shown(*weir_, 0, "role") == "primary" && in_use(0); });
  Connection client(weir_->conninfo());
  expect_soon("clients write",
              [&] { return client.exec("CREATE TABLE IF NOT EXISTS written_after (v int)").ok(); });
}

} // namespace
} // namespace weir::test

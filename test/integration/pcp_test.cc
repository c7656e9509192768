// PCP against real servers: our commands and those of Pgpool-II (Debian's package pgpool2), each
// against pgweir and against Pgpool-II, line by line.
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <memory>
#include <sstream>
#include <string>
#include <vector>

#include "test/support/paths.h"
#include "test/support/pgweir.h"
#include "test/support/wait.h"

namespace weir::test {
namespace {

using Words = std::vector<std::string>;

constexpr const char* kUsers = "op:5ebe2294ecd0e0f08eab7690d2a6ee69\n"; // "secret"
constexpr const char* kTheirs = "/usr/sbin/";
const std::string kOurs = program_under_test("");

// Of the installed programs, as pcp_compat_version takes it.
std::string stock_version() {
  SpawnOptions options;
  options.argv = {"/usr/sbin/pgpool", "--version"};
  const std::string text = run(options).out;
  return "'" + text.substr(text.find("version 4.") + 8, 3) + "'";
}

bool have_pgpool() {
  return ::access("/usr/sbin/pgpool", X_OK) == 0 && ::access("/usr/sbin/pcp_node_info", X_OK) == 0;
}

// An operator's desk: runs commands against one server.
class Operator {
public:
  Operator(std::string folder, int port) : folder_(std::move(folder)), port_(port) {
    write_file(folder_ + "/pcppass", "*:*:op:secret\n");
    ::chmod((folder_ + "/pcppass").c_str(), 0600);
    give_to_server_user(folder_ + "/pcppass");
  }

  Output run(const std::string& programs, const Words& command,
             const std::string& user = "op") const {
    SpawnOptions options;
    options.argv = {programs + command[0], "-h", "127.0.0.1", "-p",
                    std::to_string(port_), "-U", user,        "-w"};
    options.argv.insert(options.argv.end(), command.begin() + 1, command.end());
    options.environment = {{"PCPPASSFILE", folder_ + "/pcppass"}};
    options.folder = folder_;
    return test::run(options);
  }
  Output ours(const Words& command) const { return run(kOurs, command); }

  // Both programs say the same. What a server tells may change between the two.
  void expect_same(const Words& command) const {
    std::string line;
    for (const std::string& word : command) line += word + " ";
    Output theirs;
    Output ours;
    wait_until(
        [&] {
          theirs = run(kTheirs, command);
          ours = run(kOurs, command);
          return theirs.out == ours.out;
        },
        std::chrono::seconds(10));
    EXPECT_EQ(theirs.out, ours.out) << line;
    const bool failed = ours.out.find("ERROR:") != std::string::npos ||
                        ours.out.find("FATAL:") != std::string::npos;
    EXPECT_EQ(ours.code, failed ? 1 : 0) << line << ours.out;
  }

private:
  std::string folder_;
  int port_;
};

// What asks and changes nothing.
const std::vector<Words>& questions() {
  static const std::vector<Words> all{{"pcp_node_count"},
                                      {"pcp_node_count", "-v"},
                                      {"pcp_node_info"},
                                      {"pcp_node_info", "-v"},
                                      {"pcp_node_info", "-a"},
                                      {"pcp_node_info", "1"},
                                      {"pcp_node_info", "-n", "7"},
                                      {"pcp_proc_count"},
                                      {"pcp_proc_count", "-v"},
                                      {"pcp_proc_info"},
                                      {"pcp_proc_info", "-v"},
                                      {"pcp_proc_info", "-a"},
                                      {"pcp_proc_info", "1"},
                                      {"pcp_pool_status"},
                                      {"pcp_pool_status", "-v"},
                                      {"pcp_health_check_stats", "0"},
                                      {"pcp_health_check_stats", "-v", "1"},
                                      {"pcp_health_check_stats", "9"},
                                      {"pcp_watchdog_info"}};
  return all;
}

class PcpTest : public ::testing::Test {
protected:
  PcpTest()
      : port_(reserve_port()), weir_(Cluster::shared(),
                                     {{"pcp_listen_addresses", "'127.0.0.1'"},
                                      {"pcp_port", std::to_string(port_)},
                                      {"sr_check_period", "1"},
                                      {"backend_application_name1", "'n1'"}},
                                     Pgweir::Unstarted{}),
        operator_(weir_.folder(), port_) {
    weir_.add_file("pcp.conf", kUsers);
    give_to_server_user(weir_.folder() + "/pcp.conf");
    weir_.start();
  }
  int port_;
  Pgweir weir_;
  Operator operator_;
};

TEST_F(PcpTest, what_operators_are_told) {
  EXPECT_EQ(operator_.ours({"pcp_node_count"}).out, "3\n");
  Connection client(weir_.conninfo());
  client.must("SELECT 1");
  const Output nodes = operator_.ours({"pcp_node_info"});
  EXPECT_EQ(nodes.code, 0);
  std::istringstream lines(nodes.out);
  for (int node = 0; node < kNodes; ++node) {
    std::string line;
    std::getline(lines, line);
    const std::string begin = "127.0.0.1 " + std::to_string(Cluster::shared().port(node)) + " ";
    EXPECT_EQ(line.rfind(begin, 0), 0U) << line;
    EXPECT_NE(line.find(node == 0 ? " 0.000000 " : " 0.500000 "), std::string::npos) << line;
    EXPECT_NE(line.find(node == 0 ? " up primary primary 0 " : " up standby standby "),
              std::string::npos)
        << line;
  }
  expect_soon("replication as the primary tells it", [&] {
    return operator_.ours({"pcp_node_info", "1"}).out.find(" streaming ") != std::string::npos;
  });
  std::istringstream ids(operator_.ours({"pcp_proc_count"}).out);
  std::vector<pid_t> children;
  for (pid_t pid = 0; ids >> pid;) children.push_back(pid);
  auto expected = weir_.processes_named("child");
  std::sort(children.begin(), children.end());
  std::sort(expected.begin(), expected.end());
  EXPECT_EQ(children, expected);
  EXPECT_EQ(operator_.ours({"pcp_proc_info"}).out.rfind("app app ", 0), 0U);
  EXPECT_NE(operator_.ours({"pcp_pool_status"})
                .out.find("name : pcp_port\nvalue: " + std::to_string(port_)),
            std::string::npos);
}

TEST_F(PcpTest, empties_the_query_cache) {
  weir_.set("memory_cache_enabled", "on");
  weir_.set("memqcache_max_staleness", "0");
  weir_.signal(SIGHUP);
  expect_soon("the reload",
              [&] { return operator_.ours({"pcp_invalidate_query_cache"}).code == 0; });
  Connection client(weir_.conninfo());
  const std::string read = "/*FORCE QUERY CACHE*/ SELECT random()";
  std::string value;
  expect_soon("a hit", [&] {
    const std::string before = std::exchange(value, client.value(read));
    return before == value;
  });
  EXPECT_EQ(operator_.ours({"pcp_invalidate_query_cache"}).code, 0);
  EXPECT_NE(client.value(read), value);
}

TEST_F(PcpTest, refusals_exit_with_1) {
  for (const Words& command : std::vector<Words>{{"pcp_node_info", "7"},
                                                 {"pcp_proc_info", "1"},
                                                 {"pcp_watchdog_info"},
                                                 {"pcp_invalidate_query_cache"},
                                                 {"pcp_log_rotate"},
                                                 {"pcp_attach_node", "100"},
                                                 {"pcp_detach_node"}}) {
    const Output output = operator_.ours(command);
    EXPECT_EQ(output.code, 1) << command[0];
    EXPECT_FALSE(output.out.empty()) << command[0];
  }
  const Output stranger = operator_.run(kOurs, {"pcp_node_count"}, "nobody");
  EXPECT_EQ(stranger.code, 1);
  EXPECT_EQ(stranger.out, "FATAL:  authentication failed for user \"nobody\"\nDETAIL:  username "
                          "and/or password does not match\n\n");
  EXPECT_TRUE(weir_.logged("login of user \"nobody\" from 127.0.0.1 failed"));
}

TEST_F(PcpTest, reload_and_stop) {
  weir_.set("log_connections", "on");
  EXPECT_EQ(operator_.ours({"pcp_reload_config"}).code, 0);
  expect_soon("the change", [&] { return weir_.logged("log_connections changed to \"on\""); });
  weir_.set("num_init_children", "'many'");
  const Output refused = operator_.ours({"pcp_reload_config"});
  EXPECT_EQ(refused.code, 1);
  EXPECT_NE(refused.out.find("num_init_children"), std::string::npos) << refused.out;
  const Output stopped = operator_.ours({"pcp_stop_pgpool", "-m", "fast"});
  EXPECT_EQ(stopped.out, "pcp_stop_pgpool -- Command Successful\n");
  const auto status = weir_.wait_end();
  ASSERT_TRUE(status);
  EXPECT_EQ(*status, 0);
  weir_.expect_nothing_left();
}

TEST_F(PcpTest, a_smart_stop_can_be_made_a_fast_one) {
  Connection client(weir_.conninfo());
  client.must("BEGIN");
  EXPECT_EQ(operator_.ours({"pcp_stop_pgpool"}).code, 0);
  expect_soon("it waits", [&] { return weir_.logged("waiting for clients to disconnect"); });
  EXPECT_EQ(operator_.ours({"pcp_stop_pgpool", "-m", "fast"}).code, 0);
  EXPECT_TRUE(weir_.wait_end());
}

TEST_F(PcpTest, a_killed_process_is_replaced) {
  const auto before = weir_.processes_named("pcp");
  ASSERT_EQ(before.size(), 1U);
  ::kill(before[0], SIGKILL);
  expect_soon("another one answers", [&] {
    return weir_.processes_named("pcp") != before && operator_.ours({"pcp_node_count"}).code == 0;
  });
}

TEST_F(PcpTest, stock_commands_against_pgweir) {
  if (!have_pgpool()) GTEST_SKIP() << "the package pgpool2 is not installed";
  weir_.set("pcp_compat_version", stock_version());
  weir_.reload();
  Connection client(weir_.conninfo());
  client.must("SELECT 1");
  for (const Words& question : questions()) operator_.expect_same(question);
  operator_.expect_same({"pcp_reload_config"});
  operator_.expect_same({"pcp_promote_node", "100"});
  operator_.expect_same({"pcp_recovery_node", "100"});
  EXPECT_EQ(operator_.run(kTheirs, {"pcp_stop_pgpool", "-m", "f"}).out,
            "pcp_stop_pgpool -- Command Successful\n");
  EXPECT_TRUE(weir_.wait_end());
}

TEST(PcpClientTest, our_commands_against_pgpool) {
  if (!have_pgpool()) GTEST_SKIP() << "the package pgpool2 is not installed";
  const std::string folder = make_folder("p");
  const int port = reserve_port();
  const int pcp_port = reserve_port();
  std::ostringstream config;
  config
      << "backend_clustering_mode = 'streaming_replication'\nlisten_addresses = '127.0.0.1'\nport = "
      << port << "\npcp_listen_addresses = '127.0.0.1'\npcp_port = " << pcp_port
      << "\nsr_check_user = 'postgres'\nhealth_check_user = 'postgres'\nhealth_check_period = 1\n"
         "sr_check_database = 'app'\nhealth_check_database = 'app'\nnum_init_children = 2\nmax_pool = 1\n";
  for (const char* name : {"socket_dir", "pcp_socket_dir", "logdir"})
    config << name << " = '" << folder << "'\n";
  config << "pid_file_name = '" << folder << "/pid'\n";
  for (int node = 0; node < 2; ++node) {
    config << "backend_hostname" << node << " = '127.0.0.1'\nbackend_port" << node << " = "
           << Cluster::shared().port(node) << "\nbackend_weight" << node << " = 1\n";
  }
  for (const auto& [name, text] : std::vector<std::pair<std::string, std::string>>{
           {"pgpool.conf", config.str()}, {"pcp.conf", kUsers}, {"hba", ""}, {"pool_passwd", ""}}) {
    write_file(folder + "/" + name, text);
    give_to_server_user(folder + "/" + name);
  }
  SpawnOptions options;
  options.argv = {"/usr/sbin/pgpool",   "-n", "-D",           "-f", folder + "/pgpool.conf", "-F",
                  folder + "/pcp.conf", "-a", folder + "/hba"};
  options.folder = folder;
  options.output = folder + "/log";
  ChildProcess pgpool(options);
  const Operator desk(folder, pcp_port);
  const bool ready = expect_soon(
      "Pgpool-II answers", [&] { return desk.run(kTheirs, {"pcp_node_count"}).out == "2\n"; });
  if (ready) {
    Connection client("host=127.0.0.1 user=app dbname=app port=" + std::to_string(port));
    client.must("SELECT 1");
    for (const Words& question : questions()) desk.expect_same(question);
    desk.expect_same({"pcp_attach_node", "1"});
    desk.expect_same({"pcp_promote_node", "0"});
    desk.expect_same({"pcp_recovery_node", "0"});
    desk.expect_same({"pcp_reload_config"});
  }
  EXPECT_EQ(desk.ours({"pcp_stop_pgpool", "-m", "fast"}).out,
            "pcp_stop_pgpool -- Command Successful\n");
  const auto tree = process_tree(pgpool.pid());
  if (!pgpool.wait()) {
    for (const pid_t pid : tree) ::kill(pid, SIGKILL);
  }
  if (!::testing::Test::HasFailure()) remove_folder(folder);
}

} // namespace
} // namespace weir::test

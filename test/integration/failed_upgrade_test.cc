// An upgrade that fails costs nothing, and one that is interrupted costs no more than a crash.
#include <filesystem>
#include <fstream>

#include "test/support/ini_fixture.h"
#include "test/support/node_fixture.h"
#include "test/support/upgrade_command.h"
#include "test/support/writers.h"

namespace weir::test {
namespace {

class FailedUpgradeTest : public testing::Test {
protected:
  void SetUp() override {
    client_.must("SET work_mem = '7MB'");
    client_.must("CREATE TEMP TABLE mine AS SELECT 42 AS v");
  }

  void expect_failure(const std::string& cause, const std::string& program = {}) {
    const Output failed = upgrade(weir_, program);
    EXPECT_EQ(failed.code, 1) << failed.out;
    EXPECT_TRUE(contains(failed.out, cause)) << failed.out;
    EXPECT_EQ(client_.value("SELECT v || current_setting('work_mem') FROM mine"), "427MB");
    Connection(weir_.conninfo()).must("SELECT 1");
  }

  // A copy of the program in which a text is replaced by one of the same length.
  std::string patched(const std::string& from, const std::string& to) const {
    std::string bytes = read_file(weir_.binary());
    for (std::size_t at = 0; (at = bytes.find(from, at)) != bytes.npos;)
      bytes.replace(at, to.size(), to);
    const std::string path = weir_.folder() + "/patched";
    std::ofstream(path) << bytes; // its owner must be that of the running one
    std::filesystem::permissions(path, std::filesystem::perms{0755});
    return path;
  }

  Pgweir weir_{Cluster::shared()};
  Connection client_{weir_.conninfo()};
};

TEST_F(FailedUpgradeTest, the_old_program_goes_on_and_the_command_says_why) {
  weir_.set("listen_backlog", "77");
  expect_failure("cannot change listen_backlog");
  weir_.set("listen_backlog", "");

  weir_.set("client_tls_sslmode", "require");
  weir_.set("client_tls_cert_file", "'missing.crt'");
  weir_.set("client_tls_key_file", "'missing.key'");
  expect_failure("missing.");
  for (const char* name : {"client_tls_sslmode", "client_tls_cert_file", "client_tls_key_file"})
    weir_.set(name, "");

  weir_.set("no_such_parameter", "1");
  expect_failure("no_such_parameter");
  weir_.set("no_such_parameter", "");

  weir_.set("sr_check_user", "'nobody'");
  expect_failure("health check cannot log in");
  weir_.set("sr_check_user", "'weir_check'");

  weir_.set("backend_port0", "1");
  expect_failure("lacks the primary");
  weir_.set("backend_port0", std::to_string(Cluster::shared().port(0)));

  expect_failure("pgweir hand-over 9", patched("pgweir hand-over 1", "pgweir hand-over 9"));
  // It does not recognize the check, and tries to start beside the running instance.
  expect_failure("has ended during its check", patched("WEIR_UPGRADE", "WEIR_UNKNOWN"));
  expect_upgrade(weir_);
}

TEST_F(FailedUpgradeTest, a_program_that_fails_after_its_check_returns_to_the_old_one) {
  weir_.set("logfile", "'/proc/no/such/file'");
  expect_failure("the old program goes on");
  weir_.set("logfile", "");
  expect_upgrade(weir_);
}

using UpgradeOutageTest = NodeFixture;

TEST_F(UpgradeOutageTest, it_is_refused_if_a_new_program_would_not_find_the_primary) {
  start({{"auto_promote", "on"}, {"synchronous_mode", "off"}, {"promote_delay", "60s"}});
  const auto expect_refusal = [&](const std::string& cause) {
    const Output failed = upgrade(*weir_);
    EXPECT_TRUE(contains(failed.out, "nothing is changed") && contains(failed.out, cause))
        << failed.out;
  };
  sql(0, "ALTER ROLE weir_check NOLOGIN");
  expect_refusal("not permitted to log in");
  EXPECT_TRUE(insert());
  sql(0, "ALTER ROLE weir_check LOGIN");

  cluster_.kill_hard(0);
  expect_refusal("");
  expect_logged(") is down");
  expect_refusal("the primary is down");
}

TEST(UpgradeCommandTest, without_an_instance_it_says_so) {
  const Pgweir weir(Cluster::shared(), {}, Pgweir::Unstarted{});
  const Output failed = upgrade(weir);
  EXPECT_EQ(failed.code, 3);
  EXPECT_TRUE(contains(failed.out, "no pgweir that can be upgraded")) << failed.out;
}

// The step, as the log announces it.
struct InterruptedUpgradeTest : testing::TestWithParam<const char*> {
  // The process to kill: a word of its title, "new child", "command", "check" or "parent".
  void interrupt(const std::string& victim) {
    SCOPED_TRACE(victim);
    const std::vector<pid_t> before = weir.processes();
    const std::size_t seen = weir.log_size();
    SpawnOptions how = upgrade_command(weir);
    how.output = weir.folder() + "/command";
    ChildProcess command(how);
    // Only a tight loop sees a step while it lasts.
    while (weir.log().find(GetParam(), seen) == std::string::npos && command.running()) continue;
    ::kill(weir.pid(), SIGSTOP);
    for (const pid_t pid : weir.processes()) {
      const bool is_new = !std::ranges::contains(before, pid);
      const std::string title = command_line(pid);
      std::string name = pid == weir.pid() ? "parent" : pid == command.pid() ? "command" : "check";
      if (title.starts_with("pgweir: ")) name = (is_new ? "new " : "old ") + title.substr(8);
      if (name.starts_with(victim)) ::kill(pid, SIGKILL);
    }
    ::kill(weir.pid(), SIGCONT);
    EXPECT_TRUE(command.wait().has_value());
  }

  const Cluster& cluster = Cluster::shared();
  Pgweir weir{cluster, {{"log_per_node_statement", "off"}}};
};

TEST_P(InterruptedUpgradeTest, no_row_is_lost_and_no_read_is_stale) {
  provoke("@terminate");
  Connection(cluster.conninfo(0))
      .must("DROP TABLE IF EXISTS upgraded_rows; CREATE TABLE upgraded_rows (id text)");
  Writers writers(weir.conninfo(), "upgraded_rows", 4, std::chrono::milliseconds(10));
  const auto expect_service = [&](const std::string& after) {
    writers.expect_progress(after);
    const int confirmed = writers.written();
    EXPECT_GE(std::stoi(Connection(weir.conninfo()).value("SELECT count(*) FROM upgraded_rows")),
              confirmed);
  };
  for (const char* victim : {"command", "check", "old health", "old budget", "new health"}) {
    interrupt(victim);
    expect_service(victim);
    EXPECT_EQ(writers.lost_connections(), 0) << victim;
    EXPECT_EQ(writers.errors(), (std::map<std::string, int>{})) << victim;
  }
  for (const char* victim : {"old child 0", "new child 1"}) {
    interrupt(victim);
    expect_service(victim);
  }
  expect_soon("an upgrade", [&] { return upgrade(weir).code == 0; });

  interrupt("parent");
  weir.wait_end();
  expect_soon("all processes end", [&] { return weir.processes().empty(); });
  std::filesystem::remove(weir.pid_file());
  weir.start();
  expect_service("a new start");
  writers.stop();
  EXPECT_EQ(writers.compare(cluster.conninfo(0)), "");
}

INSTANTIATE_TEST_SUITE_P(Steps, InterruptedUpgradeTest,
                         testing::Values("upgrade: checking", "upgrade: holding",
                                         "upgrade: executing", "upgrade: taking over"));

} // namespace
} // namespace weir::test

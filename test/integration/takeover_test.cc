// What an installation of Pgpool-II brings along: its secrets, scripts and functions.
// test/migration replaces the real programs.
#include <sys/stat.h>

#include <filesystem>
#include <list>

#include "test/support/ini_fixture.h"
#include "test/support/node_fixture.h"
#include "test/support/provoked_events.h"

namespace weir::test {
namespace {

Output run_tool(const Pgweir& weir, const std::vector<std::string>& arguments) {
  SpawnOptions options{.argv = {weir.binary()}};
  options.argv.insert(options.argv.end(), arguments.begin(), arguments.end());
  return run(options);
}

Output doctor_of(const Pgweir& weir) {
  return run_tool(weir, {"-f", weir.config_file(), "doctor"});
}

class CheckSecretTest : public NodeFixture {
protected:
  void prepare(Settings settings, const std::string& pool_passwd) {
    sql(0, "GRANT pg_monitor TO weir_md5");
    cluster_.wait_replayed();
    const std::string psql = postgres_bin() + "/psql";
    settings.insert({{"dialect", "pgpool"},
                     {"sr_check_user", "'weir_md5'"},
                     {"promote_delay", "100"},
                     {"admin_users", "'app'"},
                     {"failover_command",
                      "'" + psql + " -h %H -p %r -U postgres -c \"SELECT pg_promote()\"'"}});
    weir_ = std::make_unique<Pgweir>(cluster_, settings, Pgweir::Unstarted{});
    weir_->add_file("pool_passwd", pool_passwd);
    give_to_server_user(weir_->folder() + "/pool_passwd");
  }
  void expect_failover() {
    provoke("@drill");
    const Output doctor = doctor_of(*weir_);
    EXPECT_TRUE(contains(doctor.out, "runs your failover command")) << doctor.out;
    weir_->start();
    expect_logged("automatic promotion is armed");
    cluster_.kill_hard(0);
    expect_logged("failover_command for node 0 finished with exit code 0");
    expect_soon("a write", [&] { return insert(); });
  }
};

TEST_F(CheckSecretTest, an_md5_hash_in_pool_passwd_fails_over) {
  prepare({}, std::string("weir_md5:") + kMd5RoleHash);
  expect_failover();
}

TEST_F(CheckSecretTest, an_md5_hash_in_the_configuration_fails_over) {
  prepare({{"sr_check_password", kMd5RoleHash}, {"health_check_user", "'weir_check'"}}, "");
  expect_failover();
}

TEST_F(CheckSecretTest, doctor_names_a_hash_that_the_server_does_not_take) {
  prepare({{"sr_check_password", "md5" + std::string(32, '0')}}, "");
  EXPECT_TRUE(contains(doctor_of(*weir_).out, "password authentication failed"));
  weir_->set("sr_check_user", "weir_scram");
  const Output doctor = doctor_of(*weir_);
  EXPECT_TRUE(contains(doctor.out, "the server requests another method")) << doctor.out;
  EXPECT_TRUE(contains(doctor.out, "verdict: not ready")) << doctor.out;
}

TEST_F(CheckSecretTest, an_unusable_secret_is_the_first_thing_that_pgweir_says) {
  provoke("@outage");
  prepare({{"unknown_parameter", "1"}}, "weir_md5:AESBrB6aW8fhpbccA6713CSVw==\n");
  const Output checked = run_tool(*weir_, {"--check-config", weir_->config_file()});
  EXPECT_TRUE(checked.out.starts_with("warning: failover is off")) << checked.out;
  weir_->launch();
  ASSERT_TRUE(weir_->wait_ready());
  const std::string log = weir_->log();
  EXPECT_TRUE(contains(log.substr(0, log.find('\n')), "failover is off")) << log;
}

TEST(ScriptCheckTest, doctor_names_a_failover_script_that_cannot_run_and_runs_nothing) {
  Pgweir weir(Cluster::shared(), {}, Pgweir::Unstarted{});
  const std::string script = weir.folder() + "/failover.sh";
  weir.set("failover_command", "'" + script + " %H'");
  const auto expect_report = [&](int status, const std::vector<std::string>& parts) {
    const Output doctor = doctor_of(weir);
    EXPECT_EQ(doctor.code, status) << doctor.out;
    for (const std::string& part : parts) EXPECT_TRUE(contains(doctor.out, part)) << doctor.out;
  };
  expect_report(1, {"cannot run " + script + ": No such file", "verdict: not ready"});

  weir.add_file("failover.sh", "#!/bin/sh\ntouch " + weir.folder() + "/ran\n");
  expect_report(1, {"cannot run " + script + ": Permission denied"});

  ::chmod(script.c_str(), S_IRWXU | S_IROTH | S_IXOTH);
  expect_report(0, {"can run " + script + "\n", "GRANT EXECUTE ON FUNCTION pg_promote",
                    "verdict: ready.", "your failover command, which doctor has not run"});

  // Only a shell could tell what these run.
  for (const char* command : {"'exit 0'", "'/no/such/%d.sh'", "'/no/$DIR/failover.sh'"}) {
    weir.set("failover_command", command);
    expect_report(0, {"verdict: ready."});
  }
  EXPECT_FALSE(std::filesystem::exists(weir.folder() + "/ran"));
}

TEST(DynamicSqlTest, the_log_names_the_function_that_ends_the_split_and_its_remedy_works) {
  const Cluster cluster;
  Connection(cluster.conninfo(0))
      .must("CREATE FUNCTION report(t text, OUT n bigint) STABLE LANGUAGE plpgsql AS "
            "$$ BEGIN EXECUTE 'SELECT count(*) FROM ' || t INTO n; END $$");
  cluster.wait_replayed();
  Pgweir weir(cluster, {{"pool_mode", "session"}, {"num_init_children", "4"}});
  provoke("@unknown_code");
  const auto node_after_call = [&] {
    Connection client(weir.conninfo());
    EXPECT_TRUE(weir.reaches_standby(client, "SELECT count(*) FROM plain"));
    client.must("SELECT report('plain')");
    return weir.node_of(client, "SELECT count(*) FROM plain");
  };
  const std::string warning = "how function \"report\" changes session state";
  expect_soon("the warning", [&] { return node_after_call() == 0 && weir.logged(warning); });
  std::list<Connection> others; // in the other children
  for (int i = 0; i < 4; ++i) others.emplace_back(weir.conninfo()).must("SELECT report('plain')");
  for (Connection& one : others) EXPECT_EQ(weir.node_of(one, "SELECT count(*) FROM plain"), 0);
  const std::string log = weir.log();
  EXPECT_EQ(log.find(warning), log.rfind(warning));
  EXPECT_TRUE(contains(log, "list the function in session_safe_function_list"));

  weir.set("session_safe_function_list", "'report'");
  weir.reload();
  expect_soon("a read on a standby", [&] { return node_after_call() > 0; });
}

} // namespace
} // namespace weir::test

// "pgweir init" for a second proxy, and the truth of what "pgweir doctor" reports.
#include <gtest/gtest.h>

#include <filesystem>

#include "test/support/ini_fixture.h"

namespace weir::test {
namespace {

Output run_program(std::vector<std::string> argv, const std::string& folder = "/") {
  SpawnOptions options;
  options.argv = std::move(argv);
  options.folder = folder;
  return run(options);
}

Output run_doctor(const Pgweir& weir, const std::string& file = "pgweir.conf") {
  return run_program({weir.binary(), "-f", file, "doctor"}, weir.folder());
}

class SecondProxyTest : public testing::Test {
protected:
  void TearDown() override {
    server.must("SET client_min_messages = error; DROP SCHEMA IF EXISTS pgweir_auth CASCADE; "
                "DROP ROLE IF EXISTS pgweir, pgweir_auth");
  }
  // Writes the SQL to roles.sql, and returns the messages.
  std::string init(const Pgweir& host) const {
    const Output output =
        run_program({"/bin/sh", "-c", R"("$0" -f "$1/new.conf" init "$2" > "$1/roles.sql")",
                     host.binary(), host.folder(), conninfo});
    EXPECT_EQ(output.code, 0) << output.out;
    return output.out;
  }
  int run_sql(const Pgweir& host) const {
    return run_program(
               {postgres_bin() + "/psql", "-X", "-f", host.folder() + "/roles.sql", conninfo})
        .code;
  }
  std::string passwords() {
    return server.value("SELECT string_agg(rolpassword, ' ' ORDER BY rolname) FROM pg_authid "
                        "WHERE rolname LIKE 'pgweir%'");
  }

  Cluster& cluster = Cluster::shared();
  std::string conninfo = "user=postgres dbname=app2 host=" + cluster.socket_folder() +
                         " port=" + std::to_string(cluster.port(0));
  Connection server{conninfo};
  Pgweir first{cluster, {}, Pgweir::Unstarted{}};
  Pgweir second{cluster, {}, Pgweir::Unstarted{}};
};

TEST_F(SecondProxyTest, init_keeps_existing_roles_and_says_what_to_copy) {
  init(first);
  ASSERT_EQ(run_sql(first), 0);
  const std::string before = passwords();
  EXPECT_TRUE(contains(init(second), "Copy pool_passwd from the first proxy"));
  EXPECT_FALSE(std::filesystem::exists(second.folder() + "/pool_passwd"));
  EXPECT_EQ(run_sql(second), 0);
  EXPECT_EQ(passwords(), before);
}

TEST_F(SecondProxyTest, sql_from_before_the_roles_existed_fails_and_changes_nothing) {
  init(first);
  init(second);
  ASSERT_EQ(run_sql(first), 0);
  const std::string before = passwords();
  EXPECT_NE(run_sql(second), 0);
  EXPECT_EQ(passwords(), before);
}

TEST_F(SecondProxyTest, init_creates_only_the_missing_role) {
  server.must("CREATE ROLE pgweir_auth LOGIN PASSWORD 'kept'");
  const std::string before = passwords();
  EXPECT_TRUE(contains(init(second), "The role pgweir_auth already exists"));
  EXPECT_FALSE(contains(read_file(second.folder() + "/pool_passwd"), "pgweir_auth"));
  EXPECT_EQ(run_sql(second), 0);
  EXPECT_TRUE(passwords().ends_with(" " + before));
  EXPECT_TRUE(Connection(cluster.conninfo(0, "pgweir_auth", "app2"))
                  .exec("SELECT * FROM pgweir_auth.lookup('app')")
                  .ok());
}

TEST(DoctorTest, a_wrong_password_is_not_fixed_on_the_server) {
  const Pgweir weir(Cluster::shared(),
                    {{"sr_check_user", "'weir_scram'"}, {"sr_check_password", "'wrong'"}},
                    Pgweir::Unstarted{});
  const Output output = run_doctor(weir);
  EXPECT_EQ(output.code, 1);
  EXPECT_TRUE(contains(output.out, "fix: correct the password of weir_scram")) << output.out;
  EXPECT_FALSE(contains(output.out, "create the role")) << output.out;
}

TEST(DoctorTest, a_failed_query_is_reported_and_causes_no_false_problem) {
  const Cluster& cluster = Cluster::shared();
  Connection server(cluster.conninfo(0, "postgres", "app2"));
  const Pgweir weir(cluster, {{"sr_check_database", "'app2'"}}, Pgweir::Unstarted{});
  const auto doctor_without = [&](const std::string& function) {
    server.must("REVOKE EXECUTE ON FUNCTION " + function + "() FROM PUBLIC");
    cluster.wait_replayed();
    const std::string out = run_doctor(weir).out;
    server.must("GRANT EXECUTE ON FUNCTION " + function + "() TO PUBLIC");
    EXPECT_TRUE(contains(out, "permission denied for function " + function)) << out;
    for (const char* wrong : {"is the same server as", "all writable", "every node is a standby"})
      EXPECT_FALSE(contains(out, wrong)) << out;
    return contains(out, "problems: 0");
  };
  EXPECT_TRUE(doctor_without("pg_postmaster_start_time"));
  EXPECT_TRUE(doctor_without("pg_control_system"));
  EXPECT_TRUE(doctor_without("pg_current_wal_lsn")); // only the health check calls it
  EXPECT_FALSE(doctor_without("pg_is_in_recovery"));
  EXPECT_TRUE(doctor_without("pg_stat_get_wal_receiver"));
  cluster.wait_replayed();
}

TEST(DoctorTest, the_servers_of_a_pgbouncer_ini_are_checked) {
  const IniPgweir weir(
      Cluster::shared(),
      "app = @0\n* = @1\nforced = @0 dbname=app user=weir_scram password='scram secret'\n"
      "hashed = @0 dbname=app user=weir_md5 password=" +
          std::string(kMd5RoleHash) + "\nlookup = @0 dbname=app auth_user=postgres");
  const Output well = run_doctor(weir, "pgbouncer.ini");
  EXPECT_EQ(well.code, 0) << well.out;
  for (const char* line : {"login as weir_scram", "login as weir_md5, with", "auth_query runs"})
    EXPECT_TRUE(contains(well.out, line)) << well.out;

  weir.write_ini("gone = host=127.0.0.1 port=" + std::to_string(reserve_port()) +
                 "\nforced = @0 dbname=app user=weir_scram password=wrong\n"
                 "lookup = @0 dbname=app auth_user=app");
  const Output sick = run_doctor(weir, "pgbouncer.ini");
  EXPECT_EQ(sick.code, 1);
  for (const char* line : {"PROBLEM  database gone", "PROBLEM  database forced",
                           "permission denied for table pg_authid", "problems: 3"})
    EXPECT_TRUE(contains(sick.out, line)) << sick.out;
}

TEST(DoctorTest, an_auth_query_that_needs_the_search_path_is_only_a_warning) {
  const Pgweir weir(
      Cluster::shared(),
      {{"auth_user", "'app'"}, {"auth_query", "'SELECT v, v FROM plain WHERE v = $1'"}},
      Pgweir::Unstarted{});
  const Output output = run_doctor(weir);
  EXPECT_EQ(output.code, 0) << output.out;
  EXPECT_TRUE(contains(output.out, "depends on search_path")) << output.out;
}

} // namespace
} // namespace weir::test

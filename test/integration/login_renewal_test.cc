// With many pools, one query renews the login checks, and a withdrawn login is still refused.
#include <gtest/gtest.h>

#include <thread>

#include "test/support/login_fixture.h"

namespace weir::test {
namespace {

struct LoginRenewalTest : LoginFixture {
  static constexpr int kPools = 6;
  static constexpr std::chrono::milliseconds kTtl{200};

  LoginRenewalTest() {
    admin.must("ALTER SYSTEM SET log_connections = on");
    admin.must("CREATE ROLE staff ROLE ann; GRANT CONNECT ON DATABASE app2 TO staff;"
               "REVOKE CONNECT ON DATABASE app2 FROM PUBLIC");
    server_method("scram-sha-256", 1);
  }

  void grant_files() {
    admin.must("GRANT EXECUTE ON FUNCTION pg_hba_file_rules(), pg_show_all_file_settings() "
               "TO weir_check");
  }
  static Settings many_pools() {
    std::string entries = "[databases]\napp = dbname=app\n";
    for (int pool = 1; pool < kPools; ++pool)
      entries += "p" + std::to_string(pool) + " = dbname=app2\n";
    return {{"login_cache_ttl", std::to_string(kTtl.count())},
            {"num_init_children", "1"},
            {entries + "p0", "dbname=app2"}};
  }

  std::string pool(int number) const { return as_ann() + "dbname=p" + std::to_string(number); }
  int server_logins() const {
    const std::string log = cluster.log(0);
    const std::string line = "connection authorized: user=ann";
    int count = 0;
    for (auto at = log.find(line); at != log.npos; at = log.find(line, at + 1)) ++count;
    return count;
  }
  // What is tested is the bound in time, so there is no condition to wait for.
  static void let_checks_expire() { std::this_thread::sleep_for(kTtl); }
  int logins_of_a_round() const {
    let_checks_expire();
    const int before = server_logins();
    for (int number = 0; number < kPools; ++number) EXPECT_EQ(login(pool(number)), kAdmitted);
    return server_logins() - before;
  }
  void await_renewal() const {
    expect_soon("a round without a server login", [&] { return logins_of_a_round() == 0; });
  }
  std::string error_after_ttl(int number = 0) const {
    let_checks_expire();
    return Connection(pool(number)).error();
  }
  void append(const std::string& file, const std::string& text) const {
    const std::string path = cluster.socket_folder() + "/n0/" + file;
    write_file(path, read_file(path) + text);
  }
};

TEST_F(LoginRenewalTest, a_change_in_the_catalog_applies_after_the_ttl) {
  grant_files();
  start(with_auth_query(many_pools()), {});
  await_renewal();
  const struct {
    const char* sql;
    const char* undo;
  } withdrawals[] = {
      {"REVOKE staff FROM ann", "GRANT staff TO ann"},
      {"ALTER ROLE ann CONNECTION LIMIT 0", "ALTER ROLE ann CONNECTION LIMIT -1"},
      {"ALTER DATABASE app2 CONNECTION LIMIT 0", "ALTER DATABASE app2 CONNECTION LIMIT -1"},
      {"ALTER DATABASE app2 ALLOW_CONNECTIONS false", "ALTER DATABASE app2 ALLOW_CONNECTIONS true"},
      {"ALTER ROLE ann NOLOGIN", "ALTER ROLE ann LOGIN"},
  };
  // Each has a pool of its own, because a refusal removes the verdict.
  int number = 0;
  for (const auto& change : withdrawals) {
    admin.must(change.sql);
    EXPECT_NE(error_after_ttl(number++), "") << change.sql;
    admin.must(change.undo);
  }
  admin.must("ALTER ROLE ann RENAME TO bob; CREATE ROLE ann LOGIN IN ROLE staff PASSWORD '" +
             admin.value("SELECT rolpassword FROM pg_authid WHERE rolname = 'ann'") + "'");
  let_checks_expire();
  EXPECT_EQ(Connection(pool(number)).value("SELECT current_user, txid_current()"), "ann");
}

TEST_F(LoginRenewalTest, a_role_that_the_server_trusts_is_checked_too) {
  grant_files();
  server_method("trust", 1);
  start(many_pools());
  await_renewal();
  ASSERT_EQ(login(as_ann()), kAdmitted); // a pool of another database
  admin.must("ALTER ROLE ann NOLOGIN");
  EXPECT_TRUE(mentions(error_after_ttl(), "not permitted to log in"));
  admin.must("ALTER ROLE ann LOGIN");
  if (std::stoi(admin.value("SHOW server_version_num")) >= 170000) {
    Connection(cluster.conninfo(0, "postgres", "app2"))
        .must("CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS "
              "$$BEGIN RAISE 'closed today'; END$$;"
              "CREATE EVENT TRIGGER refuse ON login EXECUTE FUNCTION refuse()");
    EXPECT_TRUE(mentions(error_after_ttl(2), "closed today"));
  }

  // The server loads pg_hba.conf, but pg_conf_load_time() stays the same.
  const std::string loaded = admin.value("SELECT pg_conf_load_time()");
  append("postgresql.conf", "\nno_such_parameter = 1\n");
  write_file(cluster.socket_folder() + "/n0/pg_hba.conf",
             "host all ann 127.0.0.1/32 reject\nhost all,replication all 127.0.0.1/32 trust\n");
  admin.must("SELECT pg_reload_conf()");
  expect_soon("the reload", [&] { return !Connection(cluster.conninfo(0, "ann")).ok(); });
  EXPECT_EQ(admin.value("SELECT pg_conf_load_time()"), loaded);
  let_checks_expire();
  EXPECT_TRUE(mentions(login(as_ann()), "pg_hba.conf rejects"));
}

TEST_F(LoginRenewalTest, one_login_proves_a_password_for_all_pools_of_the_role) {
  grant_files();
  start(many_pools());
  // On a busy machine, that login can expire during the round.
  expect_soon("a round with few logins", [&] { return logins_of_a_round() <= 2; });
  admin.must("ALTER ROLE ann PASSWORD 'other'");
  EXPECT_TRUE(mentions(error_after_ttl(1), kWrongPassword));
  admin.must("ALTER ROLE ann PASSWORD 'first'");
  ASSERT_EQ(login(pool(0)), kAdmitted);
  server_method("reject", 1);
  EXPECT_TRUE(mentions(error_after_ttl(2), "pg_hba.conf rejects"));
}

TEST_F(LoginRenewalTest, each_pool_is_checked_if_the_query_could_miss_a_withdrawal) {
  server_method("trust", 1);
  const auto expect_checks = [&](const char* cause) {
    start(many_pools());
    logins_of_a_round();
    expect_soon(cause, [&] { return weir->logged("cannot be renewed together"); });
    EXPECT_GE(logins_of_a_round(), kPools) << cause;
  };
  expect_checks("only pg_monitor");
  EXPECT_TRUE(weir->logged("the check user may not read the configuration files"));
  EXPECT_FALSE(mentions(cluster.log(0), "permission denied for function"));
  grant_files();
  append("pg_hba.conf", "host all +staff 192.0.2.1/32 trust\n");
  expect_checks("a rule for members");
}

} // namespace
} // namespace weir::test

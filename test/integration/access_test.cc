// pgweir refuses the clients that the server would refuse, although it has pooled connections.
#include <gtest/gtest.h>

#include "test/support/login_fixture.h"
#include "test/support/raw_client.h"

namespace weir::test {
namespace {

using AccessTest = LoginFixture;

struct Withdrawal {
  const char* sql;
  const char* undo;
  const char* error;
};
constexpr Withdrawal kWithdrawals[] = {
    {"ALTER ROLE ann NOLOGIN", "ALTER ROLE ann LOGIN", "not permitted to log in"},
    {"ALTER ROLE ann VALID UNTIL '2020-01-01'", "ALTER ROLE ann VALID UNTIL 'infinity'",
     "password authentication failed"},
    {"ALTER ROLE ann PASSWORD 'other'", "ALTER ROLE ann PASSWORD 'first'",
     "password authentication failed"},
    {"ALTER ROLE ann RENAME TO bob", "ALTER ROLE bob RENAME TO ann",
     "password authentication failed"},
    {"ALTER ROLE ann CONNECTION LIMIT 0", "ALTER ROLE ann CONNECTION LIMIT -1",
     "too many connections"},
    {"REVOKE CONNECT ON DATABASE app2 FROM PUBLIC", "GRANT CONNECT ON DATABASE app2 TO PUBLIC",
     "permission denied"},
    {"ALTER DATABASE app2 ALLOW_CONNECTIONS false", "ALTER DATABASE app2 ALLOW_CONNECTIONS true",
     "not currently accepting"},
    {"DO 'BEGIN ALTER ROLE ann NOLOGIN; END'", "ALTER ROLE ann LOGIN", "not permitted to log in"},
};

TEST_F(AccessTest, a_change_through_pgweir_applies_at_once) {
  start({});
  Connection operator_session(weir->conninfo("postgres"));
  const std::string ann = as_ann() + "dbname=app2";
  Connection connected(ann);
  connected.must("BEGIN; SELECT txid_current()");
  for (const Withdrawal& change : kWithdrawals) {
    ASSERT_EQ(login(ann), kAdmitted) << change.sql;
    operator_session.must(change.sql);
    EXPECT_TRUE(mentions(login(ann), change.error)) << change.sql;
    EXPECT_EQ(connected.value("SELECT 1"), "1");
    operator_session.must(change.undo);
  }
  EXPECT_FALSE(weir->logged("'other'"));
}

// The login may arrive at the child whose only connection is in the transaction.
TEST_F(AccessTest, a_login_check_does_not_wait_for_a_long_transaction) {
  start({{"num_init_children", "2"}, {"authentication_timeout", "20"}});
  Connection operator_session(weir->conninfo("postgres"));
  Connection connected(as_ann());
  connected.must("BEGIN; SELECT txid_current()");
  for (int i = 0; i < 8; ++i) {
    ASSERT_EQ(login(as_ann()), kAdmitted);
    operator_session.must("ALTER ROLE ann CONNECTION LIMIT 0");
    ASSERT_TRUE(mentions(login(as_ann()), "too many connections"));
    operator_session.must("ALTER ROLE ann CONNECTION LIMIT -1");
  }
}

TEST_F(AccessTest, the_first_call_of_a_function_counts_as_a_change) {
  admin.must("CREATE FUNCTION offboard() RETURNS void LANGUAGE sql AS 'ALTER ROLE ann NOLOGIN'");
  start({{"pool_mode", "session"}, {"num_init_children", "1"}});
  ASSERT_EQ(login(as_ann()), kAdmitted);
  Connection(weir->conninfo("postgres")).must("SELECT offboard()");
  expect_soon("the refusal", [&] { return !Connection(as_ann()).ok(); });
}

TEST_F(AccessTest, a_change_on_the_server_applies_after_the_ttl) {
  start({{"login_cache_ttl", "100ms"}});
  const std::string ann = as_ann() + "dbname=app2";
  for (const Withdrawal& change : kWithdrawals) {
    ASSERT_EQ(login(ann), kAdmitted) << change.sql;
    admin.must(change.sql);
    expect_soon(change.sql, [&] { return mentions(Connection(ann).error(), change.error); });
    admin.must(change.undo);
  }
}

TEST_F(AccessTest, a_reload_forgets_that_the_server_trusted) {
  server_method("trust");
  start({});
  ASSERT_EQ(login(as_ann("wrong")), kAdmitted);
  server_method("scram-sha-256");
  admin.must("SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = 'ann'");
  EXPECT_NE(login(as_ann("wrong")), kAdmitted) << "the stored password was used without proof";
  ASSERT_EQ(login(as_ann()), kAdmitted);
  server_method("reject");
  weir->reload();
  EXPECT_TRUE(mentions(login(as_ann()), "pg_hba.conf rejects"));
}

TEST_F(AccessTest, a_replication_login_opens_nothing_else) {
  start({{"num_init_children", "1"}});
  ASSERT_EQ(login(as_ann()), kAdmitted);
  Connection(as_ann("wrong") + "replication=true dbname=replication").must("IDENTIFY_SYSTEM");
  Connection(as_ann("wrong") + "replication=true").must("IDENTIFY_SYSTEM");
  EXPECT_TRUE(mentions(login(as_ann("wrong")), kWrongPassword));

  Connection logical(as_ann() + "replication=database options='-c datestyle=German'");
  EXPECT_EQ(logical.value("SHOW datestyle"), "German, DMY");
  RawClient other_user(weir->port());
  EXPECT_EQ(outline(other_user.ask(
                msg::startup({{"user", "ann"}, {"replication", "true"}, {"USER", "postgres"}}))),
            "E:42704");
  EXPECT_FALSE(weir->logged("database \"replication\" does not exist"));
}

TEST_F(AccessTest, connected_clients_survive_a_password_change) {
  for (const bool as_verifier : {false, true}) {
    admin.must("ALTER ROLE ann PASSWORD 'first'");
    start({{"pool_mode", "session"}},
          {{"pool_passwd", "ann:" + (as_verifier ? verifier() : "first")}});
    std::vector<std::unique_ptr<Connection>> clients(4);
    for (auto& client : clients) client = std::make_unique<Connection>(as_ann());
    admin.must("ALTER ROLE ann PASSWORD 'second'");
    weir->add_file("pool_passwd", "ann:" + (as_verifier ? verifier() : "second"));
    weir->reload();
    if (as_verifier) {
      ASSERT_EQ(login(as_ann("second")), kAdmitted); // reveals the new key
    }
    for (auto& client : clients) client->must("BEGIN; SELECT txid_current()");
    EXPECT_TRUE(mentions(login(as_ann()), kWrongPassword));
  }
}

TEST_F(AccessTest, a_full_pool_at_the_connection_limit_does_not_delay_logins) {
  start({{"login_cache_ttl", "0"}, {"default_pool_size", "1"}, {"num_init_children", "1"}});
  Connection holder(as_ann());
  holder.must("BEGIN; SELECT txid_current()");
  EXPECT_EQ(Connection(as_ann()).error(), "");
  admin.must("ALTER ROLE ann CONNECTION LIMIT 1");
  EXPECT_EQ(Connection(as_ann()).error(), "");
  admin.must("REVOKE CONNECT ON DATABASE app FROM PUBLIC");
  EXPECT_FALSE(Connection(as_ann()).ok());
}

TEST_F(AccessTest, a_new_role_does_not_get_the_connections_of_its_namesake) {
  start({{"login_cache_ttl", "0"}, {"num_init_children", "1"}});
  ASSERT_EQ(login(as_ann()), kAdmitted);
  admin.must("ALTER ROLE ann RENAME TO bob; CREATE ROLE ann LOGIN PASSWORD 'first'");
  EXPECT_EQ(Connection(as_ann()).value("SELECT current_user, txid_current()"), "ann");
}

TEST_F(AccessTest, a_trusting_standby_does_not_replace_the_primary) {
  server_method("trust");
  server_method("scram-sha-256", 1);
  start({{"login_cache_ttl", "0"}, {"auto_promote", "off"}});
  ASSERT_EQ(login(as_ann()), kAdmitted);
  cluster.stop(0);
  EXPECT_TRUE(mentions(login(as_ann("wrong")), "without the primary"));
}

} // namespace
} // namespace weir::test

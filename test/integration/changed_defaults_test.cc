// ALTER ROLE ... SET while an application's clients stay connected: no transaction has two sets of
// defaults, and the pool gets the new ones without a login.
#include <gtest/gtest.h>

#include "test/support/node_fixture.h"

namespace weir::test {
namespace {

// "row 1" in the schema public, and "other 1" in other.
constexpr const char* kRead = "SELECT v FROM plain WHERE id = 1";
constexpr const char* kWrite = "UPDATE plain SET v = v WHERE id = 1 RETURNING v";
constexpr const char* kChange = "ALTER ROLE app SET search_path = other";

class ChangedDefaultsTest : public NodeFixture {
protected:
  // The pool never needs another connection.
  void start_with_one_connection_each() {
    start({{"num_init_children", "1"}, {"default_pool_size", "1"}, {"backend_weight2", "0"}});
  }
  void change_directly() const {
    sql(0, kChange);
    cluster_.wait_replayed();
  }
  void end_standby_connections() const {
    for (const int node : {1, 2})
      sql(node,
          "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE usename = 'app'");
  }
  // Returns what one transaction has both read and written.
  static std::string read_and_write(Connection& client) {
    client.must("BEGIN");
    std::string read = client.value(kRead);
    EXPECT_EQ(client.value(kWrite), read);
    client.must("COMMIT");
    return read;
  }
  Connection warm_client() const {
    Connection client(weir_->conninfo());
    read_and_write(client);
    EXPECT_TRUE(weir_->reaches_standby(client, kRead));
    return client;
  }
  void expect_new_defaults(Connection& client) const {
    expect_soon("the new defaults", [&] { return read_and_write(client) == "other 1"; });
    EXPECT_TRUE(weir_->reaches_standby(client, kRead));
    EXPECT_EQ(client.value(kRead), "other 1");
  }
};

TEST_F(ChangedDefaultsTest, a_change_through_pgweir_reaches_a_pool_that_opens_nothing) {
  start_with_one_connection_each();
  Connection client = warm_client();
  Connection(weir_->conninfo("postgres")).must(kChange);
  expect_new_defaults(client);
}

TEST_F(ChangedDefaultsTest, so_does_a_direct_change) {
  start_with_one_connection_each();
  Connection client = warm_client();
  change_directly();
  expect_new_defaults(client);
}

TEST_F(ChangedDefaultsTest, without_a_check_user_a_new_connection_shows_the_change) {
  start({{"sr_check_user", ""}});
  Connection client = warm_client();
  change_directly();
  end_standby_connections();
  expect_new_defaults(client);
}

TEST_F(ChangedDefaultsTest, a_new_connection_to_the_primary_replaces_those_to_the_standbys) {
  start({{"sr_check_user", ""}});
  Connection client = warm_client();
  change_directly();
  sql(0, "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE usename = 'app'");
  EXPECT_EQ(read_and_write(client), "other 1");
  expect_new_defaults(client);
}

TEST_F(ChangedDefaultsTest, an_open_transaction_keeps_its_defaults_when_it_loses_its_standby) {
  start({{"num_init_children", "1"}});
  Connection open = warm_client();
  Connection other = warm_client();
  open.must("BEGIN");
  ASSERT_GT(weir_->node_of(open, kRead), 0);
  change_directly();
  expect_soon("the new defaults on a standby",
              [&] { return other.value(kRead) == "other 1" && weir_->node_of(other, kRead) > 0; });
  end_standby_connections();
  EXPECT_EQ(open.value(kRead), "row 1");
  EXPECT_EQ(open.value(kWrite), "row 1");
  open.must("COMMIT");
  expect_new_defaults(open);
}

TEST_F(ChangedDefaultsTest, a_session_changes_all_its_connections_or_none) {
  start({{"pool_mode", "session"}});
  Connection free = warm_client();
  Connection pinned = warm_client();
  pinned.must("CREATE TEMP TABLE kept ()");
  change_directly();
  EXPECT_EQ(read_and_write(free), "row 1") << "as on a direct connection";
  end_standby_connections();
  expect_new_defaults(free);
  EXPECT_EQ(read_and_write(pinned), "row 1");
  pinned.must("SELECT FROM kept");
}

TEST_F(ChangedDefaultsTest, a_role_that_may_not_read_the_fingerprint_keeps_its_split) {
  sql(0, "REVOKE SELECT ON pg_db_role_setting FROM PUBLIC; "
         "GRANT SELECT ON pg_db_role_setting TO weir_check");
  cluster_.wait_replayed();
  start({{"num_init_children", "1"}});
  Connection client = warm_client();
  EXPECT_TRUE(weir_->logged("could not read the catalog for user \"app\""));
  change_directly();
  expect_soon("the new defaults", [&] { return client.value(kWrite) == "other 1"; });
  expect_new_defaults(client);
  for (const int node : {1, 2})
    EXPECT_EQ(cluster_.log(node).find("permission denied"), std::string::npos);
}

} // namespace
} // namespace weir::test

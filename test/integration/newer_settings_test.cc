// Server settings of PostgreSQL 16 and 17. On an older server, a relay replaces the setting's name
// in pgweir's queries with an existing one of the same length.
#include <gtest/gtest.h>

#include <fstream>
#include <string>

#include "test/support/meddler.h"
#include "test/support/shown.h"

namespace weir::test {
namespace {

class NewerSettingsTest : public testing::Test {
protected:
  // False if the server does not have the setting.
  bool configure(int node, const std::string& name, const std::string& value) {
    if (!Connection(cluster_.conninfo(node)).exec("SHOW " + name).ok()) return false;
    std::ofstream(cluster_.socket_folder() + "/n" + std::to_string(node) + "/postgresql.conf",
                  std::ios::app)
        << name << " = " << value << '\n';
    cluster_.stop(node);
    cluster_.start(node);
    cluster_.wait_streaming();
    return true;
  }
  // Makes `statement` fail with the SQLSTATE that allow_alter_system = off causes.
  static void reject(Meddler& relay, const std::string& statement) {
    std::string instead = "SELECT max(1) FOR UPDATE --";
    instead.resize(statement.size(), ' ');
    relay.change(statement, instead);
  }
  static void expect_logged(const Pgweir& weir, const std::string& text) {
    expect_soon(text, [&] { return weir.logged(text); });
  }

  Cluster cluster_;
};

TEST_F(NewerSettingsTest, reserved_connections_are_not_for_clients) {
  Meddler relay(cluster_.port(2));
  if (!configure(2, "reserved_connections", "8"))
    relay.change("'reserved_connections'", "'max_worker_processes'"); // 8 by default
  const Pgweir weir(cluster_, {{"backend_port2", std::to_string(relay.port())}});
  expect_logged(weir, std::to_string(relay.port()) + ") allows 200 connections: 11 are reserved");
  expect_logged(weir,
                std::to_string(cluster_.port(1)) + ") allows 200 connections: 3 are reserved");
}

TEST_F(NewerSettingsTest, allow_alter_system_off_is_named) {
  Meddler primary(cluster_.port(0));
  Meddler standby(cluster_.port(2));
  const bool real =
      configure(0, "allow_alter_system", "off") && configure(2, "allow_alter_system", "off");
  if (!real) standby.change("'allow_alter_system'", "'log_executor_stats'");
  const Pgweir weir(cluster_, {{"backend_port0", std::to_string(primary.port())},
                               {"backend_port2", std::to_string(standby.port())},
                               {"backend_promote_priority2", "0"},
                               {"health_check_max_retries", "0"},
                               {"auto_promote", "on"},
                               {"synchronous_mode", "off"},
                               {"promote_delay", "0"},
                               {"admin_users", "'app'"},
                               {"recovery_user", "'postgres'"}});
  expect_logged(weir, "node 2 has allow_alter_system = off");
  EXPECT_FALSE(weir.logged("node 1 has allow_alter_system"));

  if (!real) reject(primary, "ALTER SYSTEM SET default_transaction_read_only");
  const Answer refusal = Connection(weir.conninfo("app", "pgweir")).exec("SWITCHOVER TO 1");
  EXPECT_NE(refusal.message.find("set allow_alter_system = on"), std::string::npos)
      << refusal.text();
  Connection(weir.conninfo()).must("CREATE TEMP TABLE still_writable (i int)");
  const std::size_t before_failover = weir.log_size();

  if (!real) reject(standby, "ALTER SYSTEM SET primary_conninfo");
  cluster_.kill_hard(0);
  expect_logged(weir, "could not make node 2 follow node 1");
  EXPECT_NE(weir.log().find("set allow_alter_system = on", before_failover), std::string::npos);
  EXPECT_FALSE(weir.logged("GRANT"));
}

} // namespace
} // namespace weir::test

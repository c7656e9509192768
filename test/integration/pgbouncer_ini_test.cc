// A pgbouncer.ini: the entries of [databases], and PgBouncer's parameters.
#include <gtest/gtest.h>

#include <set>

#include "test/support/ini_fixture.h"

namespace weir::test {
namespace {

constexpr const char* kServerPort = "SELECT current_setting('port')";

class IniTest : public testing::Test {
protected:
  std::string port_of(int node) const { return std::to_string(cluster.port(node)); }
  Cluster& cluster = Cluster::shared();
};

TEST_F(IniTest, a_login_reports_the_poolers_parameters) {
  const IniPgweir weir(cluster, "app = @0\nkept = @0 dbname=app pool_mode=session",
                       "max_prepared_statements = 7");
  const auto reported = [](const Connection& client, const char* name) {
    const char* value = PQparameterStatus(client.raw(), name);
    return std::string(value != nullptr ? value : "none");
  };
  const Connection client(weir.conninfo());
  EXPECT_EQ(reported(client, "pgbouncer.version"), "1.25.2");
  EXPECT_EQ(reported(client, "pgbouncer.max_prepared_statements"), "7");
  EXPECT_EQ(reported(client, "pgbouncer.pool_mode"), "transaction");
  EXPECT_EQ(reported(Connection(weir.conninfo("app", "kept")), "pgbouncer.pool_mode"), "session");
  const Pgweir native(cluster);
  EXPECT_EQ(reported(Connection(native.conninfo()), "pgbouncer.version"), "none");
}

TEST_F(IniTest, aliases_lead_to_their_own_servers_and_hide_other_databases) {
  const IniPgweir weir(cluster,
                       "rw = @0 dbname=app\nro = @1 dbname=app timezone=Asia/Tokyo\nlocal = host=" +
                           cluster.socket_folder() + " dbname=app port=" + port_of(2));
  EXPECT_EQ(Connection(weir.conninfo("app", "rw")).value(kServerPort), port_of(0));
  EXPECT_EQ(Connection(weir.conninfo("app", "local")).value(kServerPort), port_of(2));
  Connection reader(weir.conninfo("app", "ro"));
  EXPECT_EQ(
      reader.value(
          "SELECT current_database() || ' ' || pg_is_in_recovery() || ' ' || current_setting('TimeZone')"),
      "app true Asia/Tokyo");
  EXPECT_EQ(reader.exec("CREATE TABLE ini_never (a int)").sqlstate, "25006");
  EXPECT_TRUE(contains(Connection(weir.conninfo("app", "app")).error(), "no such database: app"));
  EXPECT_TRUE(weir.logged("login attempt: db=rw user=app tls=no"));
  EXPECT_TRUE(weir.logged("closing because: no such database: app (age="));
}

TEST_F(IniTest, a_forced_user_needs_the_clients_own_password) {
  const IniPgweir weir(cluster, "shop = @0 dbname=app user=app", "auth_type = scram-sha-256");
  EXPECT_EQ(Connection(weir.conninfo("guest", "shop") + " password='guest secret'")
                .value("SELECT current_user"),
            "app");
  EXPECT_FALSE(Connection(weir.conninfo("guest", "shop") + " password='app secret'").ok());
  EXPECT_FALSE(Connection(weir.conninfo("stranger", "shop") + " password='app secret'").ok());
}

TEST_F(IniTest, a_session_that_calls_a_function_leaves_its_connection_to_the_next) {
  const IniPgweir weir(cluster, "shop = @0 dbname=app",
                       "pool_mode = session\ndefault_pool_size = 1");
  std::set<std::string> servers;
  for (int i = 0; i < 5; ++i) {
    Connection client(weir.conninfo("app", "shop"));
    client.must("SELECT f_stable(1), inet_server_port()");
    servers.insert(client.value("SELECT pid FROM pg_stat_get_activity(pg_backend_pid())"));
  }
  EXPECT_EQ(servers.size(), 1U);
}

TEST_F(IniTest, a_host_list_is_used_in_turn_or_until_a_host_fails) {
  const std::string hosts = " dbname=app port=" + port_of(0) + " host=";
  const IniPgweir weir(cluster,
                       "turns =" + hosts + "127.0.0.1," + cluster.socket_folder() +
                           "\nsticky = load_balance_hosts=disable" + hosts +
                           "/nonexistent,127.0.0.1," + cluster.socket_folder(),
                       "server_lifetime = 0");
  const auto ways_to = [&](const std::string& database) {
    std::set<std::string> ways;
    Connection client(weir.conninfo("app", database));
    for (int i = 0; i < 6; ++i)
      ways.insert(client.value("SELECT coalesce(host(inet_server_addr()), 'socket')"));
    return ways;
  };
  EXPECT_EQ(ways_to("turns"), (std::set<std::string>{"127.0.0.1", "socket"}));
  EXPECT_EQ(ways_to("sticky"), std::set<std::string>{"127.0.0.1"});
}

TEST_F(IniTest, the_fallback_entry_serves_any_database_and_forgets_it) {
  const IniPgweir weir(cluster, "* = @0", "server_idle_timeout = 1\npool_idle_timeout = 1");
  EXPECT_EQ(Connection(weir.conninfo("app", "postgres")).value("SELECT current_database()"),
            "postgres");
  EXPECT_TRUE(
      contains(Connection(weir.conninfo("app", "absent")).error(), "\"absent\" does not exist"));
  expect_soon("pool freed",
              [&] { return weir.logged("cleaning up idle pool for user app on db postgres"); });
}

TEST_F(IniTest, a_reload_moves_a_client_between_transactions) {
  const IniPgweir weir(cluster, "app = @0");
  Connection client(weir.conninfo());
  client.must("SET work_mem = '7MB'");
  client.must("BEGIN");
  EXPECT_EQ(client.value(kServerPort), port_of(0));
  weir.write_ini("app = @1");
  weir.must("RELOAD");
  EXPECT_EQ(client.value(kServerPort), port_of(0));
  client.must("COMMIT");
  EXPECT_EQ(client.value(kServerPort), port_of(1));
  EXPECT_EQ(client.value("SHOW work_mem"), "7MB");
}

TEST_F(IniTest, a_reload_with_an_error_changes_nothing) {
  const IniPgweir weir(cluster, "app = @0");
  weir.write_ini("app = @1\nother = pool_size=many");
  EXPECT_TRUE(contains(weir.admin("RELOAD").detail, "pgbouncer.ini:3"));
  EXPECT_EQ(Connection(weir.conninfo()).value(kServerPort), port_of(0));
}

TEST_F(IniTest, backend_lines_turn_on_the_split_under_a_connected_client) {
  const IniPgweir weir(cluster, "app = @0");
  Connection client(weir.conninfo());
  const std::string read = "SELECT v FROM plain WHERE id = 1";
  client.must(read);
  weir.write_ini(
      "app =",
      "log_per_node_statement = on\nsr_check_user = weir_check\nbackend_hostname0 = 127.0.0.1\nbackend_weight0 = 0\nbackend_port0 = " +
          port_of(0) +
          "\nbackend_hostname1 = 127.0.0.1\nbackend_weight1 = 1\nbackend_port1 = " + port_of(1));
  weir.must("RELOAD");
  expect_soon("a read on the standby",
              [&] { return client.exec(read).ok() && weir.logged("DB node id: 1"); });
  client.must("UPDATE plain SET v = v WHERE false");
}

TEST_F(IniTest, state_does_not_leak_and_nobody_is_pinned_without_a_monitoring_role) {
  Connection(cluster.conninfo(0))
      .must("CREATE OR REPLACE FUNCTION ini_sets() RETURNS void LANGUAGE plpgsql AS "
            "$$BEGIN PERFORM set_config('work_mem', '9MB', false); END$$");
  const IniPgweir weir(cluster, "app = @0 pool_size=1",
                       "server_reset_query =\nquery_wait_timeout = 20");
  Connection first(weir.conninfo());
  Connection second(weir.conninfo());
  first.must("SELECT count(*) FROM plain");
  first.must("SELECT ini_sets()");
  EXPECT_EQ(second.value("SHOW work_mem"), "4MB");
  EXPECT_EQ(first.value("SHOW work_mem"), "9MB");
  Connection(weir.conninfo()).must("CREATE TEMP TABLE ini_temp (a int)");
  EXPECT_EQ(second.exec("SELECT * FROM ini_temp").sqlstate, "42P01");
}

TEST_F(IniTest, unused_entries_open_no_connection) {
  std::string entries;
  for (int i = 0; i < 10000; ++i)
    entries += "db" + std::to_string(i) + " = host=127.0.0.1 dbname=app port=" + port_of(0) + "\n";
  const IniPgweir weir(cluster, entries);
  Connection(weir.conninfo("app", "db9999")).must("SELECT 1");
  EXPECT_EQ(weir.admin("SHOW SERVERS").rows.size(), 1U);
  EXPECT_EQ(weir.admin("SHOW DATABASES").rows.size(), 10001U);
}

TEST_F(IniTest, parameters_for_startup_packets_and_messages) {
  const IniPgweir weir(cluster, "app = @0",
                       "ignore_startup_parameters = work_mem\napplication_name_add_host = 1\n"
                       "disable_pqexec = 1\nmax_packet_size = 2000");
  Connection client(weir.conninfo() + " application_name=web options='-c work_mem=9MB -c jit=off'");
  EXPECT_EQ(client.exec_params("SHOW work_mem", {}).value(), "4MB");
  EXPECT_EQ(client.exec_params("SHOW jit", {}).value(), "off");
  EXPECT_TRUE(
      client.exec_params("SHOW application_name", {}).value().starts_with("web - 127.0.0.1:"));
  EXPECT_FALSE(client.exec("SELECT 1").ok());
  EXPECT_TRUE(weir.logged("PQexec disallowed"));
  EXPECT_FALSE(
      Connection(weir.conninfo()).exec_params("SELECT $1::text", {std::string(3000, 'x')}).ok());
  EXPECT_TRUE(weir.logged("exceeds max_packet_size"));
}

TEST_F(IniTest, logins_fail_fast_while_their_server_is_down_and_others_go_on) {
  const IniPgweir weir(cluster,
                       "app = @0\ndown = host=127.0.0.1 port=" + std::to_string(reserve_port()),
                       "server_login_retry = 1\nclient_login_timeout = 3");
  EXPECT_TRUE(contains(Connection(weir.conninfo("app", "down")).error(),
                       "client_login_timeout (server down)"));
  // Each child learns of the outage by itself.
  expect_soon("a fast failure", [&] {
    return contains(Connection(weir.conninfo("app", "down")).error(),
                    "server login has been failing");
  });
  EXPECT_TRUE(weir.logged("closing because: connect failed"));
  Connection(weir.conninfo()).must("SELECT 1");
}

TEST_F(IniTest, an_entry_can_lead_to_the_console) {
  const IniPgweir weir(cluster, "");
  weir.write_ini("stats = host=127.0.0.1 dbname=pgbouncer port=" + std::to_string(weir.port()));
  weir.must("RELOAD");
  EXPECT_TRUE(contains(
      Connection(weir.conninfo("app", "stats") + " application_name=x").value("SHOW VERSION"),
      "PgBouncer 1.25"));
}

} // namespace
} // namespace weir::test

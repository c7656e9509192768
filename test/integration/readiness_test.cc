// /readyz follows whether clients can log in, without the help of any client.
#include <gtest/gtest.h>

#include <csignal>
#include <list>

#include "test/support/http_port.h"
#include "test/support/ini_fixture.h"
#include "test/support/open_files.h"

namespace weir::test {
namespace {

class ReadinessTest : public testing::Test {
protected:
  void TearDown() override {
    server.must("ALTER ROLE weir_scram PASSWORD 'scram secret'");
    server.must("SET client_min_messages = error; DROP SCHEMA IF EXISTS readiness CASCADE");
  }
  void create_lookup() {
    server.must(
        "CREATE SCHEMA readiness; GRANT USAGE ON SCHEMA readiness TO PUBLIC; "
        "CREATE FUNCTION readiness.lookup(name, OUT name, OUT text) LANGUAGE sql "
        "SECURITY DEFINER AS 'SELECT rolname, rolpassword FROM pg_authid WHERE rolname = $1'");
  }
  void start(Pgweir& weir) const {
    weir.set("http_port", http.number());
    weir.set("auth_type", "scram-sha-256");
    weir.set("auth_user", "'weir_scram'");
    weir.set("auth_query", "'SELECT * FROM readiness.lookup($1)'");
    write_file(weir.folder() + "/pool_passwd", "weir_scram:scram secret\n");
    weir.start();
  }

  Cluster& cluster = Cluster::shared();
  Connection server{cluster.conninfo(0, "postgres", "app2")};
  HttpPort http;
};

TEST_F(ReadinessTest, fails_while_auth_user_has_the_wrong_password) {
  create_lookup();
  Pgweir weir(cluster, {{"auth_dbname", "'app2'"}}, Pgweir::Unstarted{});
  start(weir);
  http.expect_ready();
  server.must("ALTER ROLE weir_scram PASSWORD 'changed'");
  http.expect_not_ready("password authentication failed for user \"weir_scram\"");
  EXPECT_TRUE(http.replies("/metrics", "\npgweir_ready 0\n"));
  EXPECT_TRUE(http.replies("/api/v1/status", "clients cannot log in"));
  EXPECT_TRUE(weir.logged("clients cannot log in"));
  server.must("ALTER ROLE weir_scram PASSWORD 'scram secret'");
  http.expect_ready();
}

TEST_F(ReadinessTest, one_database_with_a_working_lookup_is_enough) {
  Pgweir weir(cluster, {}, Pgweir::Unstarted{});
  start(weir);
  http.expect_not_ready("schema \"readiness\" does not exist");
  create_lookup();
  http.expect_ready();
  EXPECT_TRUE(Connection(weir.conninfo("weir_scram", "app2") + " password='scram secret'").ok());
  EXPECT_FALSE(Connection(weir.conninfo("weir_scram", "app2") + " password=wrong").ok());
  EXPECT_FALSE(Connection(weir.conninfo("app", "bench") + " password=any").ok());
  EXPECT_TRUE(http.ready());
}

TEST_F(ReadinessTest, a_busy_pool_is_ready_but_a_full_client_limit_is_not) {
  const Pgweir weir(cluster, {{"http_port", http.number()},
                              {"pool_mode", "transaction"},
                              {"default_pool_size", "1"},
                              {"max_client_conn", "3"}});
  Connection holder(weir.conninfo());
  const Connection waiter(weir.conninfo());
  holder.must("BEGIN; SELECT txid_current()");
  ASSERT_EQ(PQsendQuery(waiter.raw(), "SELECT txid_current()"), 1);
  expect_soon("a client waits", [&] {
    return http.replies("/metrics", R"(pool_waiting_clients{database="app",user="app"} 1)");
  });
  EXPECT_TRUE(http.ready());
  {
    const Connection last(weir.conninfo());
    http.expect_not_ready("max_client_conn");
  }
  http.expect_ready();
}

TEST_F(ReadinessTest, a_pgbouncer_ini_needs_no_nodes) {
  const IniPgweir weir(cluster, "app = @0", "http_port = " + http.number());
  http.expect_ready();
}

TEST_F(ReadinessTest, a_new_instance_can_wait_for_its_first_login) {
  Pgweir weir(cluster,
              {{"http_port", http.number()},
               {"sr_check_user", "'weir_scram'"},
               {"sr_check_password", "'wrong'"},
               {"auth_type", "trust"}},
              Pgweir::Unstarted{});
  weir.start();
  http.expect_ready(); // clients have their own passwords
  weir.set("readiness_requires_login", "on");
  weir.reload();
  http.expect_not_ready("no login to a server has succeeded yet; node 0");
  EXPECT_TRUE(http.replies("/readyz", "password authentication failed"));
  EXPECT_TRUE(http.replies("/healthz", " 200 "));
  weir.set("sr_check_password", "'scram secret'");
  weir.reload();
  http.expect_ready();
}

TEST_F(ReadinessTest, fails_if_tls_has_failed_with_every_server_since_the_start) {
  Pgweir weir(cluster, {{"http_port", http.number()}, {"server_tls_sslmode", "require"}},
              Pgweir::Unstarted{});
  weir.launch();
  http.expect_not_ready("TLS failed");
}

TEST_F(ReadinessTest, the_limit_of_open_files_is_a_problem) {
  Pgweir weir(cluster, {{"http_port", http.number()}, {"num_init_children", "1"}},
              Pgweir::Unstarted{});
  ChildProcess process = start_with_open_files(weir, 100);
  http.expect_ready();
  std::list<Connection> clients;
  while (clients.size() < 100 && clients.emplace_back(weir.conninfo()).ok()) {
  }
  http.expect_not_ready("the limit of open files is reached");
  EXPECT_TRUE(http.replies("/api/v1/status", "descriptor_limit"));
  clients.clear();
  http.expect_ready();
  process.signal(SIGINT);
  EXPECT_EQ(process.wait(), 0);
}

} // namespace
} // namespace weir::test

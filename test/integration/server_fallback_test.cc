// What clients get when a server or a host takes no new connection.
#include <gtest/gtest.h>

#include <list>

#include "test/support/ini_fixture.h"
#include "test/support/login_fixture.h"
#include "test/support/slot_filler.h"

namespace weir::test {
namespace {

TEST(ServerFallbackTest, a_host_list_moves_on_when_connect_query_fails) {
  const Cluster& cluster = Cluster::shared();
  // The same server twice: by TCP, where the query fails, and by its Unix socket.
  const std::string hosts = " dbname=app load_balance_hosts=disable host=127.0.0.1," +
                            cluster.socket_folder() + " port=" + std::to_string(cluster.port(0));
  const IniPgweir weir(cluster, "ends =" + hosts +
                                    " connect_query='SELECT pg_terminate_backend(pg_backend_pid()) "
                                    "WHERE inet_client_addr() IS NOT NULL'\nfails =" +
                                    hosts +
                                    " connect_query='SELECT 1 / (inet_client_addr() IS NULL)::int'"
                                    "\nalways =" +
                                    hosts + " connect_query='SELECT 1 / 0'");
  for (const char* entry : {"fails", "ends"}) {
    Connection client(weir.conninfo("app", entry));
    ASSERT_TRUE(client.ok()) << entry << ": " << client.error();
    EXPECT_EQ(client.value("SELECT inet_client_addr() IS NULL"), "t") << entry;
  }
  EXPECT_TRUE(contains(Connection(weir.conninfo("app", "always")).error(),
                       "connect_query failed: division by zero"));
}

TEST(ServerFallbackTest, a_missing_socket_does_not_use_up_the_pool) {
  const Cluster& cluster = Cluster::shared();
  const IniPgweir weir(cluster,
                       "app = pool_size=1 host=" + cluster.socket_folder() + "/missing," +
                           cluster.socket_folder() + "/missing," + cluster.socket_folder() +
                           " port=" + std::to_string(cluster.port(0)),
                       "query_wait_timeout = 10");
  Connection client(weir.conninfo());
  ASSERT_TRUE(client.ok()) << client.error();
  EXPECT_EQ(client.value("SELECT 1"), "1");
}

TEST(ServerFallbackTest, reads_do_not_wait_for_a_standby_without_slots) {
  const Cluster& cluster = Cluster::shared();
  Pgweir weir(cluster, {{"pool_mode", "transaction"}, {"standby_wait_timeout", "10000"}});
  SlotFiller others(cluster.conninfo(1));
  expect_soon("node 1 is known to be full", [&] {
    others.fill();
    return weir.logged("all of its connection slots are in use");
  });
  const auto began = std::chrono::steady_clock::now();
  for (int i = 0; i < 20; ++i) {
    EXPECT_EQ(Connection(weir.conninfo()).value("SELECT 1"), "1");
    ASSERT_LT(std::chrono::steady_clock::now() - began, std::chrono::seconds(9));
  }
  others.release();
  expect_soon("reads on node 1", [&] {
    Connection client(weir.conninfo());
    return weir.node_of(client, "SELECT 1") == 1;
  });
}

struct ExpiredPasswordTest : LoginFixture {};

TEST_F(ExpiredPasswordTest, a_forced_users_pool_serves_until_its_last_connection_ends) {
  const IniPgweir proxy(cluster, "shop = @0 dbname=app user=ann password=first",
                        "login_cache_ttl = 0\nquery_wait_timeout = 10");
  const std::string conninfo = proxy.conninfo("guest", "shop");
  Connection holder(conninfo);
  holder.must("BEGIN");
  const std::string pid = holder.value("SELECT pg_backend_pid()");
  admin.must("ALTER ROLE ann VALID UNTIL '2000-01-01'");

  Connection waiter(conninfo);
  ASSERT_TRUE(waiter.ok()) << waiter.error();
  ASSERT_EQ(PQsendQuery(waiter.raw(), "SELECT pg_backend_pid()"), 1);
  expect_soon("the warning", [&] { return proxy.logged("share the existing connections"); });
  holder.must("COMMIT");
  EXPECT_EQ(to_answer(ResultPtr(PQgetResult(waiter.raw())).get()).value(), pid);
  std::list<Connection> clients; // they stay, so that both children get some
  for (int i = 0; i < 6; ++i)
    EXPECT_EQ(clients.emplace_back(conninfo).value("SELECT pg_backend_pid()"), pid);

  admin.must("SELECT pg_terminate_backend(" + pid + ")");
  expect_soon("a refusal", [&] { return contains(Connection(conninfo).error(), kWrongPassword); });
}

TEST_F(ExpiredPasswordTest, no_client_waits_for_a_connection_that_reconnect_will_close) {
  const IniPgweir proxy(cluster, "shop = @0 dbname=app user=ann password=first");
  const std::string conninfo = proxy.conninfo("guest", "shop");
  Connection holder(conninfo);
  Connection waiter(conninfo);
  holder.must("BEGIN; SELECT 1");
  admin.must("ALTER ROLE ann VALID UNTIL '2000-01-01'");
  Connection(proxy.conninfo("postgres", "pgbouncer")).must("RECONNECT");
  ASSERT_EQ(PQsendQuery(waiter.raw(), "SELECT 1"), 1);
  const Answer answer = to_answer(ResultPtr(PQgetResult(waiter.raw())).get());
  EXPECT_TRUE(contains(answer.text(), kWrongPassword)) << answer.text();
  holder.must("COMMIT");
}

} // namespace
} // namespace weir::test

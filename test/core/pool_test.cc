// Logins, and many clients on few server connections.
#include "test/core/installation.h"

namespace weir::test {
namespace {

using Pool = Installation;

TEST_F(Pool, a_wrong_password_is_refused) {
  start();
  EXPECT_TRUE(Connection(conninfo()).ok());
  const Connection refused(conninfo() + " password=wrong");
  EXPECT_NE(refused.error().find("authentication failed"), std::string::npos) << refused.error();
}

TEST_F(Pool, clients_share_a_connection_and_keep_their_settings_and_statements) {
  start("default_pool_size = 1\nnum_init_children = 1");
  std::list<Connection> clients;
  for (int number = 1; number <= 10; ++number) {
    Connection& client = clients.emplace_back(conninfo());
    client.must(fmt::format("SET work_mem = '{}MB'", number));
    const std::string sql =
        fmt::format("SELECT {0} || ' ' || current_setting('work_mem'), pg_backend_pid()", number);
    ASSERT_TRUE(client.prepare("mine", sql).ok());
  }
  std::set<std::string> server_processes;
  int number = 0;
  for (Connection& client : clients) {
    const Answer answer = client.exec_prepared("mine", {});
    ASSERT_EQ(answer.value(), fmt::format("{0} {0}MB", ++number));
    server_processes.insert(answer.rows[0].at(1).value());
  }
  EXPECT_EQ(server_processes.size(), 1U);
}

TEST_F(Pool, a_client_waits_until_a_transaction_releases_its_connection) {
  start("default_pool_size = 1\nnum_init_children = 1");
  Connection holder(conninfo());
  Connection waiter(conninfo());
  holder.must("BEGIN");
  holder.must("INSERT INTO rows VALUES ('first')");
  ASSERT_EQ(PQsendQuery(waiter.raw(), "DELETE FROM rows"), 1);
  expect_soon("the client waits",
              [&] { return column("SHOW POOLS", "cl_waiting").find('1') != std::string::npos; });
  holder.must("COMMIT");
  EXPECT_EQ(to_answer(ResultPtr(PQgetResult(waiter.raw())).get()).tag, "DELETE 1");
}

} // namespace
} // namespace weir::test

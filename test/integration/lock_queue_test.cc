// A queue behind a migration stops only the statements that need its table.
#include <fmt/format.h>

#include <thread>

#include "test/support/overload_fixture.h"

namespace weir::test {
namespace {

class LockQueueTest : public OverloadFixture {
protected:
  static constexpr const char* kOtherWrite = "INSERT INTO other VALUES (1)";

  // An open transaction has written the table, and DDL waits for it.
  void begin_migration(const Settings& settings) {
    server.must("CREATE TABLE other (x int); GRANT ALL ON other TO app");
    cluster.wait_replayed();
    start(settings);
    Connection client(weir->conninfo());
    for (const char* sql : {kOtherWrite, "UPDATE gate SET x = 0", "SELECT * FROM gate"})
      client.must(sql);
    expect_soon("no connection is held",
                [&] { return show("SHOW POOLS").at(0)["sv_active"] == "0"; });
    holder = locker.value("SELECT pg_backend_pid()");
    locker.must("BEGIN");
    locker.must("UPDATE gate SET x = 4711");
    calls.emplace_back(cluster.conninfo(0, "postgres"), "ALTER TABLE gate ADD y int");
    expect_at_gate(1);
  }
  void add_different_statements(int count) {
    for (int i = 0; i < count; ++i)
      add_calls(1, fmt::format("UPDATE gate AS t{0} SET x = t{0}.x + 1", i));
  }
  int pooled() {
    return std::stoi(server.value(
        "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND application_name !~ '^pgweir'"));
  }
  void expect_all_succeed() {
    const std::map<std::string, int> all{{"", static_cast<int>(calls.size())}};
    open_gate();
    EXPECT_EQ(finish_calls(), all);
  }

  std::string holder;
};

TEST_F(LockQueueTest, other_tables_are_written_however_many_statements_wait) {
  begin_migration({{"num_init_children", "2"}, {"load_balance_mode", ""}});
  add_different_statements(60);
  expect_soon("the pool is full", [&] { return at_gate() > 10; });
  start_others(kOtherWrite);
  Connection client(weir->conninfo());
  for (const char* sql : {"BEGIN", "SELECT count(*) FROM other", kOtherWrite, "COMMIT"})
    client.must(sql);
  EXPECT_LE(pooled(), 20);
  expect_soon("each victim names the holder", [&] {
    return std::ranges::count(activity("gate"), holder,
                              [](const Record& one) { return one.at("blocked_by"); }) == 60;
  });
  expect_all_succeed();
  expect_soon("the pool has its size again", [&] { return pooled() <= 10; });
  expect_others_go_on();
}

TEST_F(LockQueueTest, transactions_that_wait_at_a_later_statement_leave_room_too) {
  begin_migration({});
  std::list<Connection> clients;
  std::list<Pending> statements;
  for (int i = 0; i < 40; ++i) {
    Connection& client = clients.emplace_back(weir->conninfo());
    statements.emplace_back(client, "BEGIN; SELECT max(x) FROM other; UPDATE gate SET x = 1; END");
  }
  expect_soon("the pool is full", [&] { return at_gate() > 9; });
  start_others(kOtherWrite);
  expect_all_succeed();
  for (const Pending& statement : statements) EXPECT_TRUE(statement.answer().ok());
}

TEST_F(LockQueueTest, transactions_that_begin_with_a_setting_leave_room_too) {
  begin_migration({});
  std::list<Connection> clients;
  for (int i = 0; i < 40; ++i) clients.emplace_back(weir->conninfo());
  std::vector<std::jthread> transactions;
  transactions.reserve(clients.size());
  for (Connection& client : clients) {
    transactions.emplace_back([&client] {
      for (const char* sql :
           {"BEGIN", "SET LOCAL work_mem = '5MB'", "UPDATE gate SET x = 1", "END"})
        EXPECT_TRUE(client.exec(sql).ok()) << sql;
    });
  }
  expect_soon("they have all that they may", [&] { return at_gate() > 19; });
  start_others(kOtherWrite);
  EXPECT_EQ(at_gate(), 20) << "19 of them and the migration";
  expect_all_succeed();
}

TEST_F(LockQueueTest, the_warning_names_the_holder_and_no_victim) {
  begin_migration({});
  add_calls(30, "UPDATE gate SET x = 2");
  std::string warnings;
  expect_soon("the warning", [&] {
    warnings = console->exec("SHOW WARNINGS").text();
    EXPECT_FALSE(warnings.contains("LIMIT STATEMENT")) << warnings;
    return warnings.contains("lock_queue");
  });
  for (const std::string& part : {"server process " + holder, std::string("is idle in transaction"),
                                  std::string("UPDATE gate SET x = ...")})
    EXPECT_TRUE(warnings.contains(part)) << warnings;
  EXPECT_TRUE(http.replies("/api/v1/status", "server process " + holder));
  EXPECT_FALSE(http.replies("/api/v1/status", "UPDATE gate"));
  expect_all_succeed();
  expect_soon("its end",
              [&] { return !console->exec("SHOW WARNINGS").text().contains("lock_queue"); });
}

} // namespace
} // namespace weir::test

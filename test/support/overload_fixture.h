// A pgweir in transaction pooling, and a statement that is slow for as long as a test wants.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <list>
#include <map>

#include "test/support/http_port.h"
#include "test/support/load.h"
#include "test/support/pending.h"
#include "test/support/pgweir.h"

namespace weir::test {

class OverloadFixture : public testing::Test {
protected:
  using Record = std::map<std::string, std::string>; // a NULL is empty
  static constexpr const char* kSlow = "SELECT count(*) FROM gate";

  struct Call {
    Call(const std::string& conninfo, const std::string& sql)
        : client(conninfo), pending(client, sql) {}
    Connection client;
    Pending pending;
  };

  OverloadFixture() {
    server.must("CREATE TABLE gate (x int); GRANT ALL ON gate TO app");
    cluster.wait_replayed();
  }

  void start(Settings settings = {}) {
    settings.insert({{"pool_mode", "transaction"},
                     {"load_balance_mode", "off"},
                     {"default_pool_size", "10"},
                     {"admin_users", "'postgres'"},
                     {"log_per_node_statement", "off"},
                     {"http_port", http.number()}});
    weir = std::make_unique<Pgweir>(cluster, settings);
    console = std::make_unique<Connection>(weir->conninfo("postgres", "pgweir"));
  }
  void close_gate() { locker.must("BEGIN; LOCK gate"); }
  void open_gate() { locker.must("COMMIT"); }
  int at_gate() {
    return std::stoi(server.value("SELECT count(*) FROM pg_locks WHERE NOT granted"));
  }
  void expect_at_gate(int count) {
    expect_soon(std::to_string(count) + " calls on the server", [&] { return at_gate() == count; });
  }
  void add_calls(int count, const std::string& sql = kSlow) {
    for (int i = 0; i < count; ++i) calls.emplace_back(weir->conninfo(), sql);
  }
  // How many calls have ended with each SQLSTATE; "" is a success.
  std::map<std::string, int> finish_calls() {
    std::map<std::string, int> outcomes;
    for (Call& call : calls) ++outcomes[call.pending.answer().sqlstate];
    calls.clear();
    return outcomes;
  }
  // Two clients repeat a short statement.
  void start_others(const std::string& sql = "SELECT 1") {
    others.statement = sql;
    others.add(weir->conninfo(), 2);
    expect_soon("the other clients are served", [&] { return others.all_served(20); });
  }
  void expect_others_go_on() {
    const int first = others.done(0);
    const int second = others.done(1);
    expect_soon("the other clients are still served",
                [&] { return others.done(0) > first + 20 && others.done(1) > second + 20; });
    EXPECT_EQ(others.errors(), "");
  }

  std::vector<Record> show(const std::string& command) {
    const Answer answer = console->exec(command);
    EXPECT_TRUE(answer.ok()) << answer.text();
    std::vector<Record> records;
    for (const Row& row : answer.rows) {
      Record& record = records.emplace_back();
      for (std::size_t i = 0; i < row.size(); ++i) record[answer.columns[i]] = row[i].value_or("");
    }
    return records;
  }
  // The rows of SHOW ACTIVITY whose statement contains `part`.
  std::vector<Record> activity(const std::string& part, const std::string& wait_reason = "*") {
    std::vector<Record> records = show("SHOW ACTIVITY");
    std::erase_if(records, [&](Record& one) {
      return one["statement"].find(part) == std::string::npos ||
             (wait_reason != "*" && one["wait_reason"] != wait_reason);
    });
    return records;
  }
  void expect_activity(const std::string& part, const std::string& wait_reason, std::size_t count) {
    expect_soon(std::to_string(count) + " calls with the wait reason '" + wait_reason + "'",
                [&] { return activity(part, wait_reason).size() == count; });
  }
  // Runs the statement once.
  std::string fingerprint_of(const std::string& sql) {
    console->must("RESET STATEMENTS");
    Connection(weir->conninfo()).exec(sql);
    std::vector<Record> records;
    expect_soon("its statistics", [&] { return !(records = show("SHOW STATEMENTS")).empty(); });
    return records.empty() ? "" : records.front()["fingerprint"];
  }

  Cluster cluster;
  Connection server{cluster.conninfo(0, "postgres")};
  HttpPort http;
  std::unique_ptr<Pgweir> weir;
  std::unique_ptr<Connection> console;
  Load others;
  std::list<Call> calls;
  Connection locker{cluster.conninfo(0, "postgres")}; // last, so that a failed test opens the gate
};

} // namespace weir::test

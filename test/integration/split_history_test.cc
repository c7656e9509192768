// Several clients read and then write the same keys, at every isolation level. The history must be
// one that a single server could have given.
#include <atomic>
#include <random>
#include <thread>

#include "test/support/node_fixture.h"

namespace weir::test {
namespace {

// Each committed transaction adds 1 to a key and leaves a row with three clocks.
constexpr const char* kObjects = R"(
CREATE TABLE tally AS SELECT generate_series(0, 5) AS key, 0 AS n;
CREATE TABLE receipt (key int, read_at timestamptz, seen int, by_statement timestamptz,
                    by_default timestamptz DEFAULT now(), by_trigger timestamptz);
CREATE FUNCTION stamp_receipt() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN NEW.by_trigger = now(); RETURN NEW; END$$;
CREATE TRIGGER stamp_receipt BEFORE INSERT ON receipt FOR EACH ROW EXECUTE FUNCTION stamp_receipt();
)";
constexpr const char* kLevels[] = {"", " ISOLATION LEVEL REPEATABLE READ",
                                   " ISOLATION LEVEL SERIALIZABLE", " READ WRITE"};

class SplitHistoryTest : public NodeFixture {
protected:
  void start_clients() {
    Connection(cluster_.conninfo(0)).must(kObjects);
    cluster_.wait_replayed();
    start({{"pool_mode", "transaction"},
           {"causal_reads_timeout", "1s"},
           {"auto_promote", "on"},
           {"synchronous_mode", "off"}});
    for (unsigned seed = 1; seed <= 4; ++seed)
      clients_.emplace_back([this, seed](const std::stop_token& stop) {
        std::mt19937 random(seed);
        while (!stop.stop_requested() && !HasFailure()) {
          Connection client(weir_->conninfo());
          ASSERT_TRUE(client.ok()) << client.error();
          while (!stop.stop_requested() && client.ok() && !HasFailure())
            run_transaction(client, random);
          if (!client.ok()) ++disconnections_;
        }
      });
  }
  // Under READ COMMITTED only the relative update is safe. The other levels write what they read.
  void run_transaction(Connection& client, std::mt19937& random) {
    const std::string key = std::to_string(random() % 6);
    const std::string level = kLevels[random() % std::size(kLevels)];
    const bool has_snapshot = level.starts_with(" ISOLATION");
    client.exec("BEGIN" + level);
    const Answer read = client.exec("SELECT n FROM tally WHERE key = " + key + " /* history */");
    const std::string read_at = std::to_string(std::chrono::system_clock::now().time_since_epoch() /
                                               std::chrono::microseconds(1));
    // Transactions that always write would soon start on the primary.
    if (random() % 4 == 0) return void(client.exec("COMMIT"));
    std::vector<Answer> answers{read};
    if (read.ok()) {
      const std::string seen = read.value();
      answers.push_back(client.exec("UPDATE tally SET n = " + (has_snapshot ? seen : "n") +
                                    " + 1 WHERE key = " + key + " RETURNING n"));
      if (answers.back().ok() && std::stoi(answers.back().value()) <= std::stoi(seen))
        ++missed_commits_;
      answers.push_back(client.exec("INSERT INTO receipt VALUES (" + key + ", to_timestamp(" +
                                    read_at + " / 1e6), " + seen + ", now())"));
    }
    answers.push_back(client.exec("COMMIT"));
    const auto failure = std::ranges::find_if_not(answers, &Answer::ok);
    if (failure == answers.end()) return void(++commits_);
    EXPECT_TRUE(failure->sqlstate == "40001" || !client.ok()) << failure->text();
    if (!has_snapshot) ++weak_failures_;
  }
  void await_commits() {
    expect_soon(
        "150 commits",
        [this, before = commits_.load()] { return commits_ >= before + 150 || HasFailure(); },
        std::chrono::minutes(2));
  }
  std::string late_clocks(int primary) const {
    return sql(
        primary,
        "SELECT count(*) FROM receipt WHERE greatest(by_statement, by_default, by_trigger) > read_at");
  }
  void expect_one_server(int primary) {
    clients_.clear();
    EXPECT_EQ(late_clocks(primary), "0");
    EXPECT_EQ(
        sql(primary,
            "SELECT count(*) FROM tally c WHERE n <> (SELECT count(*) FROM receipt WHERE key = c.key)"),
        "0")
        << "lost updates";
    EXPECT_GT(std::ranges::count_if(weir_->nodes_of("history"), [](int node) { return node == 2; }),
              0);
  }

  std::atomic<int> commits_ = 0;
  std::atomic<int> disconnections_ = 0;
  std::atomic<int> weak_failures_ = 0;  // of READ COMMITTED transactions
  std::atomic<int> missed_commits_ = 0; // an UPDATE found an older value than its SELECT
  std::vector<std::jthread> clients_;
};

TEST_F(SplitHistoryTest, holds_through_a_switchover) {
  start_clients();
  await_commits();
  EXPECT_EQ(weak_failures_, 0);
  const Answer switched = console("SWITCHOVER TO 1 TIMEOUT 60");
  ASSERT_TRUE(switched.ok()) << switched.text();
  await_commits();
  expect_one_server(1);
  EXPECT_EQ(weak_failures_, 0);
  EXPECT_EQ(disconnections_, 0);
  EXPECT_EQ(missed_commits_, 0);
  EXPECT_EQ(sql(1, "SELECT count(*) FROM receipt"), std::to_string(commits_));
}

TEST_F(SplitHistoryTest, holds_through_a_failover) {
  start_clients();
  await_commits();
  cluster_.kill_hard(0);
  await_commits();
  expect_one_server(sql(1, "SELECT pg_is_in_recovery()") == "f" ? 1 : 2);
}

} // namespace
} // namespace weir::test

// One primary after the other is lost while clients write: no acknowledged row may be missing or
// there twice, no client may lose its connection, and the servers that are left follow the new
// primary. In a ctest run each kind of loss comes once; for minutes, at random moments: cmake
// --build build/dev --target failovers
#include <gtest/gtest.h>

#include <chrono>
#include <cstdlib>
#include <functional>
#include <future>
#include <memory>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "test/support/idle_cpu.h"
#include "test/support/shown.h"
#include "test/support/writers.h"

namespace weir::test {
namespace {

using Clock = std::chrono::steady_clock;
using Milliseconds = std::chrono::milliseconds;

class FailoverSoakTest : public testing::TestWithParam<const char*> {
public:
  void SetUp() override {
    // A commit waits for any one other server, wherever the primary is.
    for (int node = 0; node < kNodes; ++node) {
      sql(node, "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (n0, n1, n2)'");
      sql(node, "ALTER SYSTEM SET synchronous_commit = 'on'");
      sql(node, "SELECT pg_reload_conf()");
    }
    sql(0, "CREATE TABLE kept (id text); ALTER TABLE kept OWNER TO app");
    cluster_.wait_replayed();
    weir_ = std::make_unique<Pgweir>(cluster_,
                                     Settings{{"login_cache_ttl", "1s"},
                                              {"pool_mode", std::string("'") + GetParam() + "'"},
                                              {"auto_promote", "on"},
                                              {"synchronous_mode", "off"},
                                              {"recovery_user", "'postgres'"},
                                              {"admin_users", "'postgres'"},
                                              {"health_check_max_retries", "1"},
                                              {"query_wait_timeout", "120"},
                                              {"log_per_node_statement", "off"}});
  }
  std::string sql(int node, const std::string& text) const {
    Connection server(cluster_.conninfo(node, "postgres", "app"));
    const Answer answer = server.exec(text);
    EXPECT_TRUE(answer.ok()) << text << ": " << answer.text() << server.error();
    return answer.value();
  }
  int primary() const {
    for (int node = 0; node < kNodes; ++node) {
      if (shown(*weir_, node, "role") == "primary" && !is_down(*weir_, node)) return node;
    }
    return -1;
  }
  int new_primary(int lost) {
    int now = -1;
    expect_soon(
        "a new primary for node " + std::to_string(lost),
        [&] { return (now = primary()) >= 0 && now != lost; }, std::chrono::seconds(90));
    return now;
  }
  // Who was lost comes back as a standby, and all are well.
  void heal() {
    const int now = primary();
    ASSERT_GE(now, 0);
    for (int id = 0; id < kNodes; ++id) {
      if (id != now && is_down(*weir_, id)) cluster_.rebuild(id, now);
    }
    for (int id = 0; id < kNodes; ++id) {
      if (id == now) continue;
      const std::string name = "n" + std::to_string(id);
      expect_soon(
          "node " + std::to_string(id) + " follows node " + std::to_string(now),
          [&] {
            return sql(now, "SELECT count(*) FROM pg_stat_replication WHERE application_name = '" +
                                name + "' AND state = 'streaming'") == "1";
          },
          std::chrono::seconds(60));
      expect_soon(
          name + " is used again",
          [&] { return !is_down(*weir_, id) && shown(*weir_, id, "role") == "standby"; },
          std::chrono::seconds(60));
    }
  }

  void killed(int lost) {
    cluster_.kill_hard(lost);
    new_primary(lost);
  }
  void frozen(int lost) {
    cluster_.freeze(lost);
    const int now = new_primary(lost);
    // Until then it would get more from the old primary, and not fit any more.
    expect_soon(
        "the other one follows",
        [&] {
          return sql(now, "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'") ==
                 "1";
        },
        std::chrono::seconds(60));
    cluster_.thaw(lost);
    expect_soon("it is seen again", [&] { return shown(*weir_, lost, "pg_status") == "up"; });
    EXPECT_EQ(primary(), now);
  }
  // The next one dies as soon as it is the primary. What was acknowledged before may be there
  // alone, so it comes back.
  void killed_and_the_next_one_too(int lost) {
    cluster_.kill_hard(lost);
    const int next = new_primary(lost);
    cluster_.kill_hard(next);
    std::this_thread::sleep_for(Milliseconds(random_() % 3000));
    cluster_.start(next);
    new_primary(lost);
  }
  void killed_during_a_switchover(int lost) {
    const int to = (lost + 1) % kNodes;
    auto answer = std::async(std::launch::async, [&] {
      return Connection(weir_->conninfo("postgres", "pgweir"))
          .exec("SWITCHOVER TO " + std::to_string(to) + " TIMEOUT 20");
    });
    std::this_thread::sleep_for(Milliseconds(random_() % 300));
    cluster_.kill_hard(lost);
    answer.wait();
    new_primary(lost);
  }

  Cluster cluster_;
  std::unique_ptr<Pgweir> weir_;
  std::mt19937 random_{std::random_device{}()};
};

TEST_P(FailoverSoakTest, one_primary_after_the_other) {
  using Loss = std::pair<const char*, void (FailoverSoakTest::*)(int)>;
  const std::vector<Loss> losses{
      {"killed", &FailoverSoakTest::killed},
      {"frozen", &FailoverSoakTest::frozen},
      {"killed, and the next one too", &FailoverSoakTest::killed_and_the_next_one_too},
      {"killed during a switchover", &FailoverSoakTest::killed_during_a_switchover}};
  const char* seconds = std::getenv("WEIR_DRILL_SECONDS");
  const Clock::time_point end =
      Clock::now() + std::chrono::seconds(seconds != nullptr ? std::atoi(seconds) : 0);
  Writers writers(weir_->conninfo(), "kept", 8);
  writers.expect_progress("the start");
  std::size_t round = 0;
  for (; (round < losses.size() || Clock::now() < end) && !HasFailure(); ++round) {
    const auto& [name, lose] = losses[round < losses.size() ? round : random_() % losses.size()];
    const int lost = primary();
    ASSERT_GE(lost, 0);
    std::this_thread::sleep_for(Milliseconds(random_() % 500)); // any moment is as good
    (this->*lose)(lost);
    // Without a standby no commit is acknowledged.
    if (lose != &FailoverSoakTest::killed_and_the_next_one_too) writers.expect_progress(name);
    std::printf("%zu: node %d was %s; node %d is the primary\n", round, lost, name, primary());
    heal();
    writers.expect_progress("its return");
  }
  writers.stop();
  expect_no_process_spins(*weir_);
  for (const auto& [error, count] : writers.strange_errors())
    ADD_FAILURE() << count << " times: " << error;
  EXPECT_EQ(writers.compare(cluster_.conninfo(primary())), "");
  std::printf("%zu primaries lost, %d rows, longest pause of a client %lld ms\n", round,
              writers.written(), static_cast<long long>(writers.longest_pause().count()));
}

INSTANTIATE_TEST_SUITE_P(modes, FailoverSoakTest, testing::Values("session", "transaction"),
                         [](const auto& mode) { return std::string(mode.param); });

} // namespace
} // namespace weir::test

// A strict read that is sent together with its WAL sample returns no stale row (rule 39).
#include <gtest/gtest.h>

#include <algorithm>

#include "test/session/client.h"

namespace weir::test {
namespace {

using namespace std::chrono_literals;

constexpr const char* kRead = "SELECT n FROM tally";

class EarlyRead : public testing::Test {
protected:
  static constexpr Time kRoundTrip = 10ms;

  void start(Time round_trip = kRoundTrip) {
    stage_.emplace(Settings{{"causal_reads", "strict"}});
    direct().must("CREATE TABLE tally AS SELECT 0 AS n; GRANT ALL ON tally TO PUBLIC");
    for (int node = 0; node < kNodes; ++node) stage_->network().set_delay(node, round_trip / 2);
    stage_->restart_proxy();
    warm_up(*stage_);
    client_.emplace(*stage_);
    settle(kRead);
  }
  void settle(const std::string& read) {
    for (int run = 0; run < 6; ++run) {
      client_->query(read);
      stage_->run_for(run < 2 ? 1s : 0s);
    }
    stage_->proxy().take_events();
    stage_->network().clear_trace();
  }
  Connection& direct() { return stage_->servers().direct(0); }
  // Returns the new value.
  std::string commit_outside(const std::string& synchronous_commit = "on") {
    direct().must("BEGIN; SET LOCAL synchronous_commit = " + synchronous_commit);
    std::string value = direct().value("UPDATE tally SET n = n + 1 RETURNING n");
    direct().must("COMMIT");
    return value;
  }
  void pause_standbys() {
    for (const int node : {1, 2}) stage_->servers().pause_replay(node);
  }
  bool ran_again() { return stage_->proxy().take_events().find("stale_read") != std::string::npos; }
  static std::string row(const std::string& value, char status = 'I') {
    return "T D:" + value + " C:SELECT 1 Z:" + status;
  }

  std::optional<Stage> stage_;
  std::optional<Client> client_;
};

TEST_F(EarlyRead, a_stale_reply_is_discarded) {
  start();
  pause_standbys();
  const std::string value = commit_outside();
  EXPECT_EQ(client_->query(kRead), row(value));
  EXPECT_TRUE(ran_again());
  EXPECT_GT(stage_->network().nodes_of(kRead).front(), 0);
}

TEST_F(EarlyRead, an_asynchronous_commit_is_seen) {
  start();
  for (int round = 0; round < 5; ++round) {
    const std::string value = commit_outside("off");
    EXPECT_EQ(client_->query(kRead), row(value));
  }
  stage_->run_for(2s);
  client_->query(kRead);
  EXPECT_GT(client_->node_of_read(), 0);
}

TEST_F(EarlyRead, a_stale_error_does_not_fail_the_transaction) {
  start();
  const std::string divides = "SELECT 1 / (n - 1) FROM tally";
  settle(divides);
  commit_outside();
  EXPECT_EQ(client_->query("BEGIN"), "C:BEGIN Z:T");
  EXPECT_EQ(client_->query(kRead), row("1", 'T'));
  pause_standbys();
  commit_outside();
  ran_again();
  EXPECT_EQ(client_->query(divides), row("1", 'T'));
  EXPECT_TRUE(ran_again());
  EXPECT_EQ(client_->query("COMMIT"), "C:COMMIT Z:I");
}

TEST_F(EarlyRead, a_batch_that_begins_and_prepares_can_run_again) {
  start();
  const auto run = [&](const std::string& name) {
    client_->send(msg::parse("", "BEGIN READ ONLY") + msg::bind("", "", {}) + msg::execute("") +
                  msg::parse(name, kRead) + msg::bind("", name, {}) + msg::execute("") +
                  msg::sync());
    std::string reply = client_->read_reply();
    EXPECT_EQ(client_->query("COMMIT"), "C:COMMIT Z:I");
    return reply;
  };
  for (const char* name : {"a", "b", "c"}) run(name);
  commit_outside();
  EXPECT_EQ(run("d"), "1 2 C:BEGIN 1 2 D:1 C:SELECT 1 Z:T");
  EXPECT_TRUE(ran_again());
  client_->send(msg::bind("", "d", {}) + msg::execute("") + msg::sync());
  EXPECT_EQ(client_->read_reply(), "2 D:1 C:SELECT 1 Z:I");
}

TEST_F(EarlyRead, a_large_reply_waits_for_a_slow_sample) {
  start();
  const std::string large = "SELECT n || repeat('x', 400000) FROM tally";
  settle(large);
  for (const bool is_stale : {false, true}) {
    const std::string value = is_stale ? commit_outside() : "0";
    stage_->network().freeze(0, 50ms);
    client_->send(msg::query(large));
    client_->read();
    EXPECT_TRUE(client_->read().value().body.ends_with(value + std::string(400000, 'x')));
    EXPECT_EQ(client_->read_reply(), "C:SELECT 1 Z:I");
    EXPECT_EQ(ran_again(), is_stale);
  }
}

TEST_F(EarlyRead, nothing_is_passed_on_without_a_sample_and_the_wait_can_be_canceled) {
  start();
  commit_outside();
  stage_->network().freeze(0, 3s);
  client_->send(msg::query(kRead));
  stage_->run_for(3 * kRoundTrip);
  EXPECT_FALSE(client_->poll());
  client_->cancel();
  const Time canceled_at = stage_->now();
  EXPECT_EQ(client_->read_reply(), "E:57014 Z:I");
  EXPECT_LT(stage_->now() - canceled_at, 1s);
  EXPECT_EQ(client_->query(kRead), row("1"));
}

TEST_F(EarlyRead, a_read_after_a_replayed_commit_takes_one_round_trip) {
  start();
  commit_outside();
  client_->query(kRead);
  ASSERT_TRUE(ran_again());
  for (const char* begin :
       {"", "BEGIN READ ONLY", "SET default_transaction_isolation = 'repeatable read'"}) {
    client_->query(begin);
    for (int read = 0; read < 8; ++read) {
      const std::string value = commit_outside();
      const Time start = stage_->now();
      EXPECT_EQ(client_->query(kRead), row(value, *begin == 'B' ? 'T' : 'I'));
      EXPECT_LT(stage_->now() - start, 3 * kRoundTrip / 2) << begin << ", read " << read;
    }
    if (*begin == 'B') client_->query("COMMIT");
  }
  pause_standbys();
  const std::string value = commit_outside();
  EXPECT_EQ(client_->query(kRead), row(value));
}

TEST_F(EarlyRead, a_refused_query_of_the_position_costs_one_connection) {
  start();
  direct().must("REVOKE EXECUTE ON FUNCTION pg_last_wal_replay_lsn FROM PUBLIC; "
                "GRANT EXECUTE ON FUNCTION pg_last_wal_replay_lsn TO pg_monitor");
  for (int read = 0; read < 10; ++read) {
    const std::string value = commit_outside();
    EXPECT_EQ(client_->query(kRead), row(value));
  }
  const std::string events = stage_->proxy().take_events();
  EXPECT_NE(events.find("closed.setup_failed=1"), std::string::npos) << events;
  direct().must("GRANT EXECUTE ON FUNCTION pg_last_wal_replay_lsn TO PUBLIC");
}

TEST_F(EarlyRead, few_reads_run_twice_while_most_would_fail) {
  constexpr Time kNear = 800us; // no query of the position precedes a read
  start(kNear);
  constexpr int kReads = 160;
  for (int read = 0; read < kReads; ++read) {
    const std::string value = commit_outside();
    ASSERT_EQ(client_->query(kRead), row(value));
  }
  EXPECT_LE(stage_->network().nodes_of(kRead).size(), kReads + 28U);
  for (int read = 0; read < 20; ++read) client_->query(kRead);
  const Time start = stage_->now();
  for (int read = 0; read < 10; ++read) client_->query(kRead);
  EXPECT_LT(stage_->now() - start, 13 * kNear) << "reads go early again";
}

} // namespace
} // namespace weir::test

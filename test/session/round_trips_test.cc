// How long a client waits when each server is one round trip away (rule 58). Behind PgBouncer, each
// request takes one.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>

#include "test/session/client.h"

namespace weir::test {
namespace {

using namespace std::chrono_literals;

constexpr const char* kWrite = "UPDATE plain SET v = v WHERE id = 2";

// As JDBC sends a statement.
std::string extended(const std::string& sql) {
  return msg::parse("", sql) + msg::bind("", "", {}) + msg::describe('P', "") + msg::execute("");
}

class RoundTrips : public testing::Test {
protected:
  static constexpr Time kRoundTrip = 10ms;

  void start(const Settings& changes = {}) {
    stage_.emplace(changes);
    stage_->servers().direct(0).must("GRANT UPDATE ON plain TO PUBLIC");
    for (int node = 0; node < kNodes; ++node) stage_->network().set_delay(node, kRoundTrip / 2);
    stage_->restart_proxy();
    warm_up(*stage_);
    client_.emplace(*stage_);
    client_->query(kWrite);
    stage_->run_for(5s);
  }
  void request(const std::string& bytes) {
    client_->send(bytes);
    const std::string reply = client_->read_reply();
    EXPECT_EQ(reply.find("E:"), std::string::npos) << reply;
  }
  void queries(std::initializer_list<const char*> statements) {
    for (const char* sql : statements) request(msg::query(sql));
  }
  // The median of runs without a pause, to a tenth. A few runs also include a periodic check.
  double trips(const std::function<void()>& pattern) {
    constexpr int kRuns = 15;
    for (int run = 0; run < 5; ++run) pattern(); // logins and lookups
    stage_->network().clear_trace();
    std::vector<Time> times;
    for (int run = 0; run < kRuns; ++run) {
      const Time start = stage_->now();
      pattern();
      times.push_back(stage_->now() - start);
    }
    std::ranges::sort(times);
    const std::vector<int> nodes = stage_->network().nodes_of(kPlainRead);
    EXPECT_EQ(std::ranges::count(nodes, 0), 0) << "reads on the primary";
    return std::round(10 * (times[kRuns / 2] / std::chrono::duration<double>(kRoundTrip))) / 10;
  }
  std::string trace() { return stage_->network().trace(); }

  std::optional<Stage> stage_;
  std::optional<Client> client_;
};

TEST_F(RoundTrips, a_reading_transaction_takes_the_anchor_and_its_reads) {
  start();
  EXPECT_EQ(trips([&] { queries({"BEGIN", kPlainRead, "COMMIT"}); }), 2) << trace();
  EXPECT_EQ(trips([&] { queries({"BEGIN", kPlainRead, kPlainRead, "ROLLBACK"}); }), 3) << trace();
  const auto tenant = [&] {
    queries({"BEGIN", "SELECT set_config('app.tenant', '1', true)", kPlainRead, "COMMIT"});
  };
  EXPECT_EQ(trips(tenant), 3) << trace();
  const auto as_jdbc = [&] {
    request(extended("BEGIN") + extended(kPlainRead) + msg::sync());
    request(extended("COMMIT") + msg::sync());
  };
  EXPECT_EQ(trips(as_jdbc), 2) << trace();
}

TEST_F(RoundTrips, session_pooling_does_not_wait_for_the_end_of_a_transaction_either) {
  start({{"pool_mode", "session"}});
  EXPECT_EQ(trips([&] { queries({"BEGIN", kPlainRead, "COMMIT"}); }), 2) << trace();
}

TEST_F(RoundTrips, the_first_write_of_a_transaction_takes_one_more) {
  start();
  // So does the read, which follows the commit of the previous run.
  EXPECT_LE(trips([&] { queries({"BEGIN", kPlainRead, kWrite, "COMMIT"}); }), 6.1) << trace();
  queries({"PGPOOL SET causal_reads = global"});
  EXPECT_LE(trips([&] { queries({"BEGIN", kPlainRead, kWrite, "COMMIT"}); }), 5.1) << trace();
}

TEST_F(RoundTrips, a_read_after_a_write_takes_one_more) {
  start();
  EXPECT_EQ(trips([&] { queries({kWrite, kPlainRead}); }), 3) << trace();
}

TEST_F(RoundTrips, a_strict_read_takes_one_even_after_a_write_of_another_client) {
  start({{"causal_reads", "strict"}});
  EXPECT_EQ(trips([&] { queries({kPlainRead}); }), 1) << trace();
  const auto after_write = [&] {
    stage_->servers().direct(0).must(kWrite);
    stage_->servers().before_request(0);
    queries({kPlainRead});
  };
  EXPECT_EQ(trips(after_write), 1) << trace();
  EXPECT_GE(stage_->network().nodes_of("a definition has changed").size(), 10U);
}

TEST_F(RoundTrips, a_strict_read_does_not_wait_for_the_sample_of_another) {
  start({{"causal_reads", "strict"}});
  Client other(*stage_);
  constexpr Time kHeadStart = kRoundTrip / 2;
  const auto overlapping = [&] {
    other.send(msg::query(kPlainRead));
    stage_->run_for(kHeadStart);
    queries({kPlainRead});
    other.read_reply();
  };
  EXPECT_EQ(trips(overlapping), 1.5) << trace();
}

TEST_F(RoundTrips, strict_reads_survive_the_loss_of_overlapping_samples) {
  start({{"causal_reads", "strict"}});
  Client other(*stage_);
  for (int node = 0; node < kNodes; ++node) {
    other.send(msg::query(kPlainRead));
    stage_->run_for(kRoundTrip / 3);
    client_->send(msg::query(kPlainRead));
    stage_->run_for(kRoundTrip / 3);
    for (Link& link : stage_->network().links()) {
      if (link.opener() == Opener::OtherRole && link.node() == node) link.cut();
    }
    EXPECT_EQ(other.read_reply(), "T D:row 1 C:SELECT 1 Z:I");
    EXPECT_EQ(client_->read_reply(), "T D:row 1 C:SELECT 1 Z:I");
    stage_->run_for(5s);
    EXPECT_EQ(trips([&] { queries({kPlainRead}); }), 1) << trace();
  }
}

TEST_F(RoundTrips, a_strict_read_does_not_run_on_a_standby_after_outside_ddl) {
  start({{"causal_reads", "strict"}, {"catalog_check_period", "0"}});
  Connection& direct = stage_->servers().direct(0);
  direct.must("CREATE FUNCTION f_turns() RETURNS int LANGUAGE sql STABLE AS 'SELECT 1'");
  for (int run = 0; run < 3; ++run) {
    queries({"SELECT f_turns()"});
    stage_->run_for(1s);
  }
  stage_->proxy().take_events();
  direct.must("CREATE OR REPLACE FUNCTION f_turns() RETURNS int LANGUAGE sql "
              "AS 'SELECT pg_is_in_recovery()::int + 2'");
  stage_->servers().before_request(0);
  EXPECT_EQ(client_->query("SELECT f_turns()"), "T D:2 C:SELECT 1 Z:I");
  const std::string events = stage_->proxy().take_events();
  EXPECT_NE(events.find("retried.outside_ddl="), std::string::npos) << events;
}

TEST_F(RoundTrips, a_described_statement_is_not_prepared_again_on_its_connection) {
  start();
  const auto as_lib_pq = [&] {
    request(msg::parse("", kPlainRead) + msg::describe('S', "") + msg::sync());
    request(msg::bind("", "", {}) + msg::execute("") + msg::sync());
  };
  EXPECT_EQ(trips(as_lib_pq), 2) << trace();
}

TEST_F(RoundTrips, a_described_statement_is_prepared_again_after_another_client) {
  start({{"load_balance_mode", "on"}, {"default_pool_size", "1"}});
  Client other(*stage_);
  const auto describe = [](Client& client, const std::string& value) {
    client.send(msg::parse("", "/*NO LOAD BALANCE*/ SELECT " + value) + msg::describe('S', "") +
                msg::sync());
    client.read_reply();
  };
  const auto execute = [](Client& client) {
    client.send(msg::bind("", "", {}) + msg::execute("") + msg::sync());
    return client.read_reply();
  };
  for (int round = 0; round < 3; ++round) {
    describe(*client_, "1");
    describe(other, "2");
    EXPECT_EQ(execute(*client_), "2 D:1 C:SELECT 1 Z:I");
    EXPECT_EQ(execute(other), "2 D:2 C:SELECT 1 Z:I");
  }
}

TEST_F(RoundTrips, deallocate_all_does_not_move_a_transaction) {
  start();
  const auto as_prisma = [&] {
    queries({"BEGIN", "DEALLOCATE ALL"});
    request(msg::parse("s0", kPlainRead) + msg::bind("", "s0", {}) + msg::execute("") +
            msg::sync());
    queries({"COMMIT"});
  };
  EXPECT_EQ(trips(as_prisma), 2) << trace();
  queries({"DEALLOCATE ALL"});
  client_->send(msg::bind("", "s0", {}) + msg::execute("") + msg::sync());
  EXPECT_EQ(client_->read_reply(), "E:26000 Z:I");
}

TEST_F(RoundTrips, clearing_no_cursors_and_no_channels_needs_no_server) {
  start();
  const auto with_housekeeping = [&] {
    queries({"BEGIN"});
    EXPECT_EQ(client_->query("CLOSE ALL"), "C:CLOSE CURSOR ALL Z:T");
    EXPECT_EQ(client_->query("UNLISTEN *"), "C:UNLISTEN Z:T");
    queries({kPlainRead, "COMMIT"});
  };
  EXPECT_EQ(trips(with_housekeeping), 2) << trace();
}

TEST_F(RoundTrips, existing_cursors_and_channels_are_cleared) {
  start();
  queries({"DECLARE kept CURSOR WITH HOLD FOR SELECT 1", "BEGIN", "CLOSE ALL", "COMMIT"});
  EXPECT_EQ(client_->query("FETCH kept"), "E:34000 Z:I");
  queries({"LISTEN news", "BEGIN", "UNLISTEN *", "COMMIT"});
  EXPECT_EQ(client_->query("SELECT pg_listening_channels()"), "T C:SELECT 0 Z:I");
}

TEST_F(RoundTrips, an_unlisten_that_is_rolled_back_keeps_the_connection) {
  start();
  const auto other_hears_nothing = [&] {
    Client other(*stage_);
    other.query("BEGIN");
    EXPECT_EQ(other.query("SELECT pg_listening_channels()"), "T C:SELECT 0 Z:T");
    other.query("COMMIT");
  };
  queries({"LISTEN news", "BEGIN", "UNLISTEN *", "ROLLBACK"});
  other_hears_nothing();
  client_->query("UNLISTEN *; SELECT 1 / 0");
  other_hears_nothing();
  EXPECT_EQ(client_->query("SELECT pg_listening_channels()"), "T D:news C:SELECT 1 Z:I");
}

TEST_F(RoundTrips, a_commit_that_reports_a_parameter_is_awaited) {
  start();
  queries({"BEGIN", kPlainRead, "SET LOCAL TimeZone = 'Asia/Tokyo'"});
  client_->send(msg::query("COMMIT"));
  std::string tags;
  while (!tags.ends_with('Z')) tags += client_->read().value().tag;
  EXPECT_EQ(tags, "CSZ");
}

TEST_F(RoundTrips, a_setting_of_a_transaction_that_ends_early_follows_its_outcome) {
  start();
  for (const auto& [value, end] : {std::pair{"5MB", "COMMIT"}, {"6MB", "ROLLBACK"}}) {
    queries({"BEGIN", kPlainRead, (std::string("SET work_mem = '") + value + "'").c_str(), end});
    EXPECT_EQ(client_->query("SELECT current_setting('work_mem')"), "T D:5MB C:SELECT 1 Z:I");
  }
  stage_->run_for(2 * kRoundTrip);
  for (const Link& link : stage_->network().links()) {
    if (link.user() != Client::kUser) continue;
    EXPECT_EQ(link.status(), 'I');
  }
}

TEST_F(RoundTrips, the_gain_includes_the_anchor) {
  start();
  const auto gain = [&] {
    const admin::StatementReport report = stage_->proxy().statements();
    return *std::ranges::find(report.users, Client::kUser, &admin::UserGain::user);
  };
  queries({"BEGIN", kPlainRead, "COMMIT"});
  const admin::UserGain before = gain();
  queries({"BEGIN", kPlainRead, "COMMIT"});
  const admin::UserGain after = gain();
  const auto in_trips = [](std::uint64_t microseconds) {
    return std::round(static_cast<double>(microseconds) / static_cast<double>(kRoundTrip.count()));
  };
  using enum shmem::StatementSum;
  EXPECT_EQ(in_trips(after.primary_time() - before.primary_time()), 1);
  EXPECT_EQ(in_trips(after.standby_time() - before.standby_time()), 1);
  EXPECT_EQ(in_trips(after.own_time() - before.own_time()), 1);
  EXPECT_EQ(in_trips(after.totals[Wait] - before.totals[Wait]), 1);
}

} // namespace
} // namespace weir::test

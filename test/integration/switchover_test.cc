// Planned changes of the primary, and those that others make.
#include <gtest/gtest.h>

#include <chrono>
#include <csignal>
#include <future>
#include <memory>
#include <string>

#include "test/support/lock_wait.h"
#include "test/support/shown.h"
#include "test/support/writers.h"

namespace weir::test {
namespace {

using Clock = std::chrono::steady_clock;

class SwitchoverTest : public testing::TestWithParam<const char*> {
protected:
  void SetUp() override {
    Connection(cluster_.conninfo(0)).must("CREATE TABLE moved (id text)");
    cluster_.wait_replayed();
  }
  void start(const Settings& more = {}) {
    Settings settings{{"pool_mode", std::string("'") + mode() + "'"},
                      {"admin_users", "'postgres'"},
                      {"recovery_user", "'postgres'"},
                      {"auto_promote", "off"},
                      {"query_wait_timeout", "60"},
                      {"log_min_messages", "info"},
                      {"log_per_node_statement", "off"}};
    for (const auto& [name, value] : more) settings[name] = value;
    weir_ = std::make_unique<Pgweir>(cluster_, settings);
  }
  static std::string mode() { return GetParam(); }
  std::string console() const { return weir_->conninfo("postgres", "pgweir"); }
  std::string from_primary(int node, const std::string& question) const {
    return Connection(cluster_.conninfo(node, "postgres", "postgres")).value(question);
  }
  void expect_as_before() {
    EXPECT_EQ(shown(*weir_, 0, "role"), "primary");
    EXPECT_EQ(from_primary(0, "SHOW default_transaction_read_only"), "off");
    EXPECT_EQ(
        from_primary(
            0,
            "SELECT count(*) FROM pg_file_settings WHERE name = 'default_transaction_read_only'"),
        "0");
    Connection client(weir_->conninfo());
    EXPECT_TRUE(client.exec("INSERT INTO moved VALUES ('as before')").ok());
  }

  Cluster cluster_;
  std::unique_ptr<Pgweir> weir_;
};

TEST_P(SwitchoverTest, no_client_feels_it) {
  start();
  Writers writers(weir_->conninfo(), "moved");
  expect_soon("all write", [&] { return writers.went_on(0); });
  const int before = writers.written();
  Connection desk(console());
  const Answer answer = desk.exec("SWITCHOVER TO 1 TIMEOUT 20");
  EXPECT_EQ(answer.tag, "SWITCHOVER") << answer.text();
  ASSERT_EQ(desk.notices().size(), 1U);
  EXPECT_NE(desk.notices()[0].find("node 1 is the primary"), std::string::npos);
  EXPECT_EQ(shown(*weir_, 1, "role"), "primary");
  expect_soon("all write again", [&] { return writers.went_on(before); });
  writers.stop();
  for (const auto& [error, count] : writers.errors()) ADD_FAILURE() << count << " times: " << error;
  EXPECT_EQ(writers.lost_connections(), 0);
  EXPECT_EQ(writers.compare(cluster_.conninfo(1)), "");
  EXPECT_EQ(shown(*weir_, 0, "status"), "down");
  EXPECT_EQ(from_primary(0, "SHOW default_transaction_read_only"), "on");
  expect_soon("node 2 follows the new primary", [&] {
    return from_primary(
               1,
               "SELECT count(*) FROM pg_stat_replication WHERE application_name = 'n2' AND state = 'streaming'") ==
           "1";
  });
  std::printf("%s: %d rows, longest pause of a client %lld ms; %s\n", GetParam(), writers.written(),
              static_cast<long long>(writers.longest_pause().count()), desk.notices()[0].c_str());
}

TEST_P(SwitchoverTest, a_block_that_stays_open_stops_it) {
  start();
  Connection slow(weir_->conninfo());
  slow.must("BEGIN");
  slow.must("INSERT INTO moved VALUES ('slow')");
  Writers writers(weir_->conninfo(), "moved");
  expect_soon("all write", [&] { return writers.went_on(0); });
  const Answer answer = Connection(console()).exec("SWITCHOVER TO 1 TIMEOUT 5");
  EXPECT_NE(
      answer.message.find(
          "1 client had a transaction open on node 0 for longer than 5 s; the switchover is canceled"),
      std::string::npos)
      << answer.text();
  const int before = writers.written();
  expect_soon("all write again", [&] { return writers.went_on(before); });
  slow.must("INSERT INTO moved VALUES ('slow, too')");
  EXPECT_EQ(slow.exec("COMMIT").tag, "COMMIT");
  writers.stop();
  for (const auto& [error, count] : writers.errors()) ADD_FAILURE() << count << " times: " << error;
  EXPECT_EQ(writers.lost_connections(), 0);
  EXPECT_EQ(writers.compare(cluster_.conninfo(0)), "");
  expect_as_before();
}

TEST_P(SwitchoverTest, a_lock_that_is_never_released_stops_it_and_disconnects_nobody) {
  start();
  LockWait locks(weir_->conninfo() + " application_name=leader",
                 weir_->conninfo() + " application_name=candidate",
                 cluster_.conninfo(0, "postgres"));
  const std::string error = Connection(console()).exec("SWITCHOVER TO 1 TIMEOUT 3600").message;
  for (const char* part : {"\"candidate\") waits for an advisory lock of server process",
                           "\"leader\"), which has not released it", "the switchover is canceled"})
    EXPECT_NE(error.find(part), std::string::npos) << error;
  EXPECT_EQ(locks.holder.value("SELECT pg_advisory_unlock(1)"), "t");
  EXPECT_TRUE(locks.waiter.get().ok());
  expect_as_before();
}

TEST_P(SwitchoverTest, the_holder_of_an_advisory_lock_can_finish_during_a_drain) {
  start();
  LockWait locks(weir_->conninfo(), weir_->conninfo(), cluster_.conninfo(0, "postgres"));
  auto drain =
      std::async(std::launch::async, [&] { return Connection(console()).exec("DRAIN NODE 0"); });
  expect_soon("it drains", [&] { return shown(*weir_, 0, "status") != "up"; });
  locks.holder.must("SELECT pg_sleep(3.2)"); // longer than a turn
  locks.holder.must("INSERT INTO moved VALUES ('locked')");
  EXPECT_EQ(locks.holder.value("SELECT pg_advisory_unlock(1)"), "t");
  EXPECT_TRUE(locks.waiter.get().ok());
  EXPECT_TRUE(drain.get().ok());
}

// The first unlock waits for a lookup, so no probe sees the session without its lock.
TEST_P(SwitchoverTest, a_second_turn_on_an_advisory_lock_is_awaited_like_the_first) {
  start();
  Connection worker(weir_->conninfo());
  for (const char* sql : {"SELECT pg_advisory_lock(1)", "SELECT pg_sleep(3)",
                          "SELECT pg_advisory_unlock(1)", "SELECT pg_advisory_lock(1)"})
    worker.must(sql);
  auto drain =
      std::async(std::launch::async, [&] { return Connection(console()).exec("DRAIN NODE 0"); });
  expect_soon("it drains", [&] { return shown(*weir_, 0, "status") != "up"; });
  EXPECT_EQ(worker.value("SELECT pg_advisory_unlock(1)"), "t");
  EXPECT_TRUE(drain.get().ok());
}

// Clients that repeat their requests without a pause. Each round inserts one row.
class BusyClients {
public:
  using Requests = std::vector<std::string>;
  ~BusyClients() { stops_ = true; }
  void add(const std::string& conninfo, const Requests& first, const Requests& round) {
    clients_.push_back(std::async(std::launch::async, [=, this] {
      Connection client(conninfo);
      for (const std::string& sql : first) client.must(sql);
      for (; !stops_; ++rounds_) {
        for (const std::string& sql : round) {
          if (const Answer answer = client.exec(sql); !answer.ok()) return answer.text();
        }
      }
      return std::string();
    }));
  }
  void await_rounds(int count) const {
    expect_soon("they work", [&, before = rounds_.load()] { return rounds_ >= before + count; });
  }
  // The errors that have ended clients.
  std::string stop() {
    stops_ = true;
    std::string errors;
    for (auto& client : clients_) errors += client.get();
    return errors;
  }
  int rounds() const { return rounds_; }

private:
  std::atomic<int> rounds_ = 0;
  std::atomic<bool> stops_ = false;
  std::vector<std::future<std::string>> clients_;
};

TEST_P(SwitchoverTest, workers_that_take_turns_on_an_advisory_lock_notice_nothing) {
  start();
  BusyClients workers;
  for (int worker = 0; worker < 3; ++worker)
    workers.add(weir_->conninfo(), {},
                {"SELECT pg_advisory_lock(1)", "SELECT pg_sleep(0.05)",
                 "INSERT INTO moved VALUES ('turn')", "SELECT pg_advisory_unlock(1)"});
  workers.await_rounds(10);
  const Answer answer = Connection(console()).exec("SWITCHOVER TO 1");
  EXPECT_TRUE(answer.ok()) << answer.text();
  workers.await_rounds(5);
  EXPECT_EQ(workers.stop(), "");
  EXPECT_EQ(Connection(cluster_.conninfo(1)).value("SELECT count(*) FROM moved"),
            std::to_string(workers.rounds()));
}

// Two jobs that each guard themselves with a lock, and three that also take turns on a common one.
TEST_P(SwitchoverTest, busy_holders_of_advisory_locks_do_not_keep_each_other_admitted) {
  start();
  const std::string insert = "INSERT INTO moved VALUES ('job')";
  BusyClients jobs;
  for (int job = 1; job <= 5; ++job) {
    const BusyClients::Requests alone{"BEGIN", insert, "SELECT pg_sleep(0.2)", "COMMIT"};
    const BusyClients::Requests in_turn{"SELECT pg_advisory_lock(0)", insert,
                                        "SELECT pg_sleep(0.05)", "SELECT pg_advisory_unlock(0)"};
    jobs.add(weir_->conninfo(), {"SELECT pg_try_advisory_lock(" + std::to_string(job) + ")"},
             job <= 2 ? alone : in_turn);
  }
  jobs.await_rounds(10);
  Connection operators(console());
  const Answer drained = operators.exec("DRAIN NODE 0 TIMEOUT 30");
  EXPECT_TRUE(drained.ok()) << drained.text();
  operators.must("ATTACH NODE 0");
  jobs.await_rounds(10);
  EXPECT_EQ(jobs.stop(), "");
}

TEST_P(SwitchoverTest, clients_that_chain_their_transactions_notice_nothing) {
  start();
  const std::string insert = "INSERT INTO moved SELECT current_setting('transaction_isolation')";
  const std::string begin = "BEGIN ISOLATION LEVEL REPEATABLE READ";
  BusyClients clients;
  clients.add(weir_->conninfo(), {begin}, {insert, "COMMIT AND CHAIN"});
  clients.add(weir_->conninfo(), {begin}, {insert, "COMMIT; " + begin});
  clients.add(weir_->conninfo(), {begin}, {insert + "; COMMIT AND CHAIN"});
  clients.await_rounds(30);
  for (const char* command : {"DRAIN NODE 0 TIMEOUT 30", "ATTACH NODE 0", "SWITCHOVER TO 1"}) {
    const Answer answer = Connection(console()).exec(command);
    EXPECT_TRUE(answer.ok()) << answer.text();
  }
  clients.await_rounds(30);
  EXPECT_EQ(clients.stop(), "");
  Connection primary(cluster_.conninfo(1));
  EXPECT_EQ(primary.value("SELECT count(*) FROM moved"), std::to_string(clients.rounds()));
  EXPECT_EQ(primary.value("SELECT string_agg(DISTINCT id, ',') FROM moved"), "repeatable read");
}

// Who takes the new primary away on its way would leave none.
TEST_P(SwitchoverTest, nobody_is_detached_meanwhile) {
  start();
  Connection slow(weir_->conninfo());
  slow.must("BEGIN");
  slow.must("INSERT INTO moved VALUES ('slow')");
  auto change = std::async(std::launch::async, [this] {
    return Connection(console()).exec("SWITCHOVER TO 1 TIMEOUT 60").tag;
  });
  expect_soon("it waits for the transaction",
              [&] { return weir_->logged("switchover to node 1: holding new writes"); });
  Connection desk(console());
  for (const char* node : {"0", "1", "2"})
    EXPECT_NE(desk.exec(std::string("DETACH NODE ") + node).message.find("is being promoted"),
              std::string::npos)
        << node;
  EXPECT_EQ(slow.exec("COMMIT").tag, "COMMIT");
  EXPECT_EQ(change.get(), "SWITCHOVER");
  EXPECT_EQ(shown(*weir_, 1, "role"), "primary");
}

// Its server goes on calling the transaction read-only, since it began on a standby.
TEST_P(SwitchoverTest, a_read_only_transaction_on_the_new_primary_stays_read_only) {
  start({{"log_per_node_statement", "on"}});
  const std::string read = "/*pgweir: node=1*/ SELECT count(*) FROM moved";
  const auto begin_there = [&](Connection& client, const std::string& begin) {
    expect_soon("a block on node 1", [&] { // what it reads is looked up
      client.must(begin);
      if (weir_->node_of(client, read) == 1) return true;
      client.must("ROLLBACK");
      return false;
    });
  };
  Connection fixed(weir_->conninfo());
  begin_there(fixed, "BEGIN READ ONLY");
  ASSERT_EQ(Connection(console()).exec("SWITCHOVER TO 1 TIMEOUT 20").tag, "SWITCHOVER");
  Connection(weir_->conninfo()).must("INSERT INTO moved VALUES ('late')");
  EXPECT_EQ(fixed.value(read), "1");
  EXPECT_EQ(fixed.exec("INSERT INTO moved VALUES ('never')").sqlstate, "25006");
  EXPECT_EQ(fixed.exec("COMMIT").tag, "ROLLBACK");
  EXPECT_EQ(fixed.value("/*NO LOAD BALANCE*/ SELECT count(*) FROM moved"), "1");
}

TEST_P(SwitchoverTest, the_target_dies) {
  start();
  Writers writers(weir_->conninfo(), "moved");
  expect_soon("all write", [&] { return writers.went_on(0); });
  from_primary(1, "SELECT pg_wal_replay_pause()"); // so that it will not be done before
  auto answer = std::async(
      std::launch::async, [&] { return Connection(console()).exec("SWITCHOVER TO 1 TIMEOUT 30"); });
  expect_soon("it replays", [&] {
    return weir_->logged("switchover to node 1: waiting for the standby to replay");
  });
  cluster_.kill_hard(1);
  const Answer told = answer.get();
  EXPECT_NE(told.message.find("node 0 stays the primary"), std::string::npos) << told.text();
  const int before = writers.written();
  expect_soon("all write again", [&] { return writers.went_on(before); });
  writers.stop();
  for (const auto& [error, count] : writers.errors()) ADD_FAILURE() << count << " times: " << error;
  EXPECT_EQ(writers.compare(cluster_.conninfo(0)), "");
  expect_as_before();
}

TEST_P(SwitchoverTest, the_primary_dies_and_it_becomes_a_failover) {
  start({{"auto_promote", "on"}, {"synchronous_mode", "off"}, {"health_check_max_retries", "0"}});
  Writers writers(weir_->conninfo(), "moved");
  expect_soon("all write", [&] { return writers.went_on(0); });
  from_primary(1, "SELECT pg_wal_replay_pause()");
  auto answer = std::async(
      std::launch::async, [&] { return Connection(console()).exec("SWITCHOVER TO 1 TIMEOUT 30"); });
  expect_soon("it replays", [&] {
    return weir_->logged("switchover to node 1: waiting for the standby to replay");
  });
  const std::string last = from_primary(0, "SELECT pg_current_wal_flush_lsn()");
  for (const int node : {1, 2}) {
    expect_soon("a standby has all of it", [&] {
      return from_primary(node, "SELECT pg_last_wal_receive_lsn() >= '" + last + "'") == "t";
    });
  }
  cluster_.kill_hard(0);
  const Answer told = answer.get();
  EXPECT_FALSE(told.ok()) << told.text();
  const int before = writers.written();
  expect_soon("all write again", [&] { return writers.went_on(before); });
  writers.stop();
  // Nobody had anything open on the server that died.
  for (const auto& [error, count] : writers.errors()) ADD_FAILURE() << count << " times: " << error;
  EXPECT_EQ(writers.lost_connections(), 0);
  const int primary = shown(*weir_, 1, "role") == "primary" ? 1 : 2;
  EXPECT_EQ(shown(*weir_, primary, "role"), "primary");
  EXPECT_EQ(writers.compare(cluster_.conninfo(primary)), "");
  std::printf("%s: %s\n", GetParam(), told.message.c_str());
}

TEST_P(SwitchoverTest, the_primary_is_detached) {
  start({{"auto_promote", "on"}, {"synchronous_mode", "off"}});
  Writers writers(weir_->conninfo(), "moved");
  expect_soon("all write", [&] { return writers.went_on(0); });
  Connection desk(console());
  const int before = writers.written();
  const Answer answer = desk.exec("DETACH NODE 0");
  EXPECT_TRUE(answer.ok()) << answer.text();
  expect_soon("all write again", [&] { return writers.went_on(before); });
  writers.stop();
  for (const auto& [error, count] : writers.errors()) ADD_FAILURE() << count << " times: " << error;
  EXPECT_EQ(writers.lost_connections(), 0);
  const int primary = shown(*weir_, 1, "role") == "primary" ? 1 : 2;
  EXPECT_EQ(shown(*weir_, primary, "role"), "primary");
  EXPECT_EQ(shown(*weir_, 0, "status"), "down");
  EXPECT_EQ(writers.compare(cluster_.conninfo(primary)), "");
}

TEST_P(SwitchoverTest, what_is_refused) {
  start({{"backend_flag2", "'DISALLOW_TO_FAILOVER'"}});
  Connection desk(console());
  EXPECT_NE(desk.exec("SWITCHOVER TO 0").message.find("already primary node"), std::string::npos);
  EXPECT_NE(desk.exec("SWITCHOVER TO 2").message.find("does not allow a switchover"),
            std::string::npos);
  EXPECT_NE(desk.exec("SWITCHOVER TO 7").message.find("there is no node 7"), std::string::npos);
  EXPECT_NE(desk.exec("DETACH NODE 0").message.find("it is the primary, and auto_promote is off"),
            std::string::npos);
  expect_as_before();
}

INSTANTIATE_TEST_SUITE_P(modes, SwitchoverTest, testing::Values("session", "transaction"),
                         [](const auto& mode) { return std::string(mode.param); });

// ----------------------------------------------------------------------------------------------------------------
// others

class FollowTest : public SwitchoverTest {};

TEST_P(FollowTest, a_promotion_by_others_is_followed_within_a_second) {
  start();
  Connection client(weir_->conninfo());
  client.must("INSERT INTO moved VALUES ('before')");
  cluster_.wait_replayed();
  cluster_.stop(0);
  auto write = std::async(std::launch::async, [&] {
    return std::pair(client.exec("INSERT INTO moved VALUES ('after')"), Clock::now());
  });
  expect_soon("there is no primary", [&] { return shown(*weir_, 0, "reason") != ""; });
  cluster_.promote(1);
  const auto promoted = Clock::now();
  const auto [answer, done] = write.get();
  EXPECT_TRUE(answer.ok()) << answer.text();
  const auto took = std::chrono::duration_cast<std::chrono::milliseconds>(done - promoted);
  EXPECT_LT(took.count(), 1000);
  std::printf("followed %lld ms after the promotion\n", static_cast<long long>(took.count()));
  EXPECT_EQ(Connection(cluster_.conninfo(1)).value("SELECT count(*) FROM moved"), "2");
}

TEST_P(FollowTest, what_does_not_come_along_is_not_read) {
  start({{"log_per_node_statement", "on"}});
  Connection client(weir_->conninfo());
  client.must("INSERT INTO moved VALUES ('before')");
  cluster_.wait_replayed();
  cluster_.stop(0);
  cluster_.promote(1);
  client.must("INSERT INTO moved VALUES ('after')");
  expect_soon("it is noticed", [&] {
    return shown(*weir_, 2, "reason").find("does not follow") != std::string::npos;
  });
  Connection reader(weir_->conninfo());
  for (int i = 0; i < 50; ++i) EXPECT_EQ(reader.value("SELECT count(*) FROM moved"), "2");
  cluster_.stop(2);
  cluster_.rebuild(2, 1);
  expect_soon("it is read again", [&] {
    return weir_->node_of(*std::make_unique<Connection>(weir_->conninfo()),
                          "SELECT count(*) FROM moved") == 2;
  });
}

// The old primary is a standby now, and nobody has told pgweir: health stands still.
TEST_P(FollowTest, a_standby_that_was_the_primary_gets_no_writes) {
  start();
  Connection client(weir_->conninfo());
  client.must("INSERT INTO moved VALUES ('before')");
  cluster_.wait_replayed();
  const std::string folder = from_primary(0, "SHOW data_directory");
  const std::vector<pid_t> health = weir_->processes_named("health");
  ASSERT_EQ(health.size(), 1U);
  ::kill(health[0], SIGSTOP);
  cluster_.stop(0);
  write_file(folder + "/standby.signal", "");
  cluster_.start(0);
  cluster_.promote(1);
  Connection fresh(weir_->conninfo());
  auto write = std::async(std::launch::async,
                          [&] { return fresh.exec("INSERT INTO moved VALUES ('after')"); });
  expect_soon("the client waits", [&] {
    return write.wait_for(std::chrono::milliseconds(300)) == std::future_status::timeout;
  });
  ::kill(health[0], SIGCONT);
  const Answer answer = write.get();
  EXPECT_TRUE(answer.ok()) << answer.text();
  EXPECT_EQ(Connection(cluster_.conninfo(1)).value("SELECT count(*) FROM moved"), "2");
}

INSTANTIATE_TEST_SUITE_P(modes, FollowTest, testing::Values("session", "transaction"),
                         [](const auto& mode) { return std::string(mode.param); });

} // namespace
} // namespace weir::test

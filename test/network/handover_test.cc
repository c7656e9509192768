// What the clients of a VIP see when it moves, and that it moves only for a reason.
#include <poll.h>
#include <sys/resource.h>

#include <list>

#include "test/support/load.h"
#include "test/support/pending.h"
#include "test/support/vip_fixture.h"

namespace weir::test {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::seconds;

double seconds_since(Clock::time_point start) {
  return std::chrono::duration<double>(Clock::now() - start).count();
}

class HandoverTest : public VipFixture {
protected:
  // A busy test machine must not move the VIP.
  void make_patient(int count, Settings settings = {}) {
    settings.insert({{"wd_heartbeat_deadtime", "20"}, {"wd_handover_timeout", "60s"}});
    make(count, settings);
  }
  // With the default TCP settings, which send no keepalive for two hours.
  std::string plain_conninfo() const {
    return "host=" + vip_ + " port=9999 user=app dbname=app sslmode=disable gssencmode=disable";
  }
  // Sends nothing.
  static bool is_closed(Connection& client) { return PQconsumeInput(client.raw()) == 0; }
  void expect_sleeping(int count) {
    expect_soon("the statements run", [&] {
      return sql(0, "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND "
                    "query_start < now() - interval '2 s'") == std::to_string(count);
    });
  }
  static constexpr const char* kSleep = "/*NO LOAD BALANCE*/ SELECT pg_sleep(600)";

  // WEIR_CLIENTS sets the number of clients, for doc/benchmarks.md.
  void expect_resets_after_a_power_cut(int members) {
    const char* wanted = std::getenv("WEIR_CLIENTS");
    const int count = wanted != nullptr ? std::stoi(wanted) : 20;
    rlimit files{};
    ::getrlimit(RLIMIT_NOFILE, &files);
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
    make(members, {{"max_client_conn", std::to_string(count + 100)}});
    const int first = holder();
    std::list<Connection> clients;
    for (int i = 0; i < count; ++i) ASSERT_TRUE(clients.emplace_back(plain_conninfo()).ok());
    const Pending waiting(clients.back(), kSleep);
    expect_sleeping(1);
    network_->unplug(first);
    const auto lost_at = Clock::now();
    crash(first);
    expect_soon(
        "another member has the VIP",
        [&] { return observer_->holder() >= 0 && observer_->holder() != first; }, kLong);
    const double takeover = seconds_since(lost_at);
    expect_soon("every client has its error", [&] {
      clients.remove_if(is_closed);
      return clients.empty();
    });
    std::printf("%d clients: takeover after %.2f s, last error after %.2f s\n", count, takeover,
                seconds_since(lost_at));
  }
};

TEST_F(HandoverTest, waiting_clients_learn_of_a_takeover) {
  expect_resets_after_a_power_cut(2);
}

TEST_F(HandoverTest, slow_waiting_clients_of_three_members_learn_of_it_over_ipv6) {
  vip_ = "fd77::100";
  expect_resets_after_a_power_cut(3);
}

TEST_F(HandoverTest, open_transactions_finish_and_new_clients_wait) {
  make_patient(2);
  const int first = holder();
  Connection idle(plain_conninfo());
  Connection busy(plain_conninfo());
  busy.must("BEGIN");
  busy.must("INSERT INTO written(v) VALUES ('handover')");
  Connection admin(conninfo(Network::address(1 - first), "pgweir"));
  // The other member learns through etcd who has set the address.
  expect_soon("the holder refuses an unknown member", [&] {
    return admin.exec("HANDOVER TO 7").message == "member 7 is not a running proxy";
  });
  const Pending handover(admin, "HANDOVER");
  expect_soon("the idle client is closed", [&] { return is_closed(idle); });
  std::string newcomer_error;
  std::jthread newcomer([&] {
    Connection client(plain_conninfo());
    if (!client.exec("SELECT 1").ok()) newcomer_error = "failed: " + client.error();
  });
  busy.must("SELECT pg_sleep(0.5)");
  EXPECT_TRUE(handover.running());
  busy.must("COMMIT");
  EXPECT_FALSE(busy.exec("INSERT INTO written(v) VALUES ('handover')").ok());
  EXPECT_EQ(handover.answer().message, "");
  newcomer.join();
  EXPECT_EQ(newcomer_error, "");
  EXPECT_TRUE(network_->has_address(1 - first, vip_));
  EXPECT_EQ(sql(0, "SELECT count(*) FROM written WHERE v = 'handover'"), "1");
  EXPECT_TRUE(weir(first).logged("because an operator has requested a handover"));

  Connection endless(plain_conninfo());
  const Pending sleep(endless, kSleep);
  expect_sleeping(1);
  admin.must("HANDOVER TO " + std::to_string(first) + " TIMEOUT 1");
  EXPECT_FALSE(sleep.answer().ok());
  EXPECT_TRUE(network_->has_address(first, vip_));
  expect_served("two handovers");
}

TEST_F(HandoverTest, slow_a_reply_that_is_read_late_is_complete) {
  make_patient(2);
  Connection idle(plain_conninfo());
  Connection reader(plain_conninfo());
  const Pending read(reader, "/*NO LOAD BALANCE*/ SELECT repeat('x', 250000)");
  expect_soon("the server has sent it", [&] {
    pollfd reply{PQsocket(reader.raw()), POLLIN, 0};
    return ::poll(&reply, 1, 0) == 1 &&
           sql(0, "SELECT count(*) FROM pg_stat_activity WHERE query ~ '250000' AND "
                  "state = 'active' AND pid <> pg_backend_pid()") == "0";
  });
  Connection admin(conninfo(Network::address(0), "pgweir"));
  const Pending handover(admin, "HANDOVER");
  expect_soon("the idle client is closed", [&] { return is_closed(idle); });
  EXPECT_FALSE(wait_until([&] { return !handover.running(); }, seconds(2)));
  EXPECT_EQ(to_answer(ResultPtr(PQgetResult(reader.raw())).get()).value().size(), 250000U);
  EXPECT_TRUE(handover.answer().ok());
}

TEST_F(HandoverTest, slow_a_canceled_handover_leaves_the_busy_clients) {
  make_patient(2);
  const int first = holder();
  Connection idle(plain_conninfo());
  Connection busy(plain_conninfo());
  busy.must("BEGIN");
  Connection admin(conninfo(Network::address(first), "pgweir"));
  const Pending handover(admin, "HANDOVER");
  expect_soon("the idle client is closed", [&] { return is_closed(idle); });
  weir(1 - first).stop();
  EXPECT_TRUE(handover.answer().message.starts_with("the handover is canceled"));
  expect_served("a canceled handover");
  busy.must("COMMIT");
  busy.must("SELECT 1");
}

TEST_F(HandoverTest, slow_the_named_member_gets_the_vip) {
  make_patient(3);
  for (int round = 0; round < 3; ++round) {
    const int next = (holder() + 2) % 3;
    const Answer answer = console(round, "HANDOVER TO " + std::to_string(next));
    EXPECT_TRUE(answer.ok()) << answer.text();
    EXPECT_TRUE(network_->has_address(next, vip_));
    expect_served("a handover");
  }
}

// The clients start the next transaction at once, so none is ever found idle.
TEST_F(HandoverTest, slow_restarting_both_members_cuts_off_no_transaction) {
  make_patient(2);
  std::atomic<int> commits{0};
  const auto work = [&](const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      Connection client(plain_conninfo());
      ASSERT_TRUE(client.ok()) << client.error();
      while (!stop.stop_requested() && client.exec("BEGIN").ok()) {
        client.must("INSERT INTO written(v) SELECT 'load' FROM pg_sleep(0.7)");
        client.must("COMMIT");
        ++commits;
      }
    }
  };
  std::list<std::jthread> clients;
  for (int i = 0; i < 8; ++i) clients.emplace_back(work);
  for (int round = 0; round < 2; ++round) {
    const int wanted = commits + 16;
    expect_soon("transactions commit", [&] { return commits >= wanted; });
    const int first = holder();
    weir(first).stop();
    expect_takeover(first, "a stop under load");
    start(first);
    expect_all_present();
  }
  clients.clear();
  EXPECT_EQ(sql(0, "SELECT count(*) FROM written WHERE v = 'load'"), std::to_string(commits));
}

TEST_F(HandoverTest, slow_a_restart_of_the_primary_leaves_the_vip) {
  make_patient(2);
  const int first = holder();
  const int changes = observer_->changes();
  const auto sees = [](int id, const char* state) {
    expect_soon(std::string("the primary is ") + state,
                [&] { return console(id, "SHOW POOL_NODES").rows.at(0).at(4) == state; });
  };
  ASSERT_TRUE(console(first, "DRAIN NODE 0").ok());
  cluster_->stop(0);
  expect_soon("the members agree", [&] { return weir(first).logged("treat node 0 as down"); });
  const pid_t health = weir(first).processes_named("health").at(0);
  ::kill(health, SIGSTOP);
  cluster_->start(0);
  sees(1 - first, "up");
  EXPECT_FALSE(wait_until([&] { return observer_->holder() != first; }, seconds(4)));
  ::kill(health, SIGCONT);
  sees(first, "up");
  ASSERT_TRUE(console(first, "ATTACH NODE 0").ok());
  expect_served("a restart of the primary");
  EXPECT_EQ(observer_->changes(), changes);
}

TEST_F(HandoverTest, slow_a_holder_that_resigns_closes_its_clients_first) {
  make_patient(2, {{"trusted_servers", "'router'"},
                   {"trusted_server_command", "'test ! -e unreachable'"},
                   {"wd_reset_clients", "off"}});
  const int first = holder();
  Connection client(plain_conninfo());
  const Pending sleep(client, kSleep);
  expect_sleeping(1);
  weir(first).add_file("unreachable", "");
  expect_soon("the VIP has gone", [&] { return observer_->holder() != first; });
  EXPECT_FALSE(sleep.running());
  expect_takeover(first, "a resignation");
  EXPECT_TRUE(
      weir(first).logged("giving up the virtual IP " + vip_ + ", because its network checks fail"));
}

// No successor can reset these connections.
TEST_F(HandoverTest, slow_clients_get_an_error_when_no_member_may_hold_the_vip) {
  make(2);
  const int first = holder();
  Connection idle(plain_conninfo());
  power_off(1 - first);
  cluster_->kill_hard(0);
  expect_soon("the VIP has gone", [&] { return observer_->holder() < 0; });
  expect_soon("the client is closed", [&] { return is_closed(idle); });
  expect_soon("the status says so", [&] {
    return console(first, "SHOW WARNINGS").text().find("no_vip_holder") != std::string::npos;
  });
}

TEST_F(HandoverTest, slow_the_last_of_three_members_serves_after_deliberate_stops) {
  make(3, {{"wd_remove_shutdown_nodes", "on"}});
  const int last = (holder() + 1) % 3;
  for (const int id : {(last + 2) % 3, (last + 1) % 3}) {
    weir(id).stop();
    expect_served("the stop of a member");
  }
  expect_soon("it knows", [&] { return weir(last).logged("reads and writes continue"); });
  EXPECT_FALSE(wait_until([&] { return observer_->holder() != last; }, seconds(8)));
  expect_served("8 s alone");
  for (const int id : {(last + 1) % 3, (last + 2) % 3}) start(id);
  expect_all_present();
  expect_served("the return of the others");
}

} // namespace
} // namespace weir::test

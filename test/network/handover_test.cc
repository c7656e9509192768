// What the clients of a VIP see when it moves, and that it moves only for a reason.
#include <poll.h>

#include "test/support/handover_fixture.h"
#include "test/support/load.h"

namespace weir::test {
namespace {

using std::chrono::seconds;

TEST_F(HandoverTest, waiting_clients_of_three_members_learn_of_it_over_ipv6) {
  vip_ = "fd77::100";
  expect_resets_after_a_power_cut(3);
}

TEST_F(HandoverTest, a_reply_that_is_read_late_is_complete) {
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

TEST_F(HandoverTest, a_canceled_handover_leaves_the_busy_clients) {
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

TEST_F(HandoverTest, the_named_member_gets_the_vip) {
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
TEST_F(HandoverTest, restarting_both_members_cuts_off_no_transaction) {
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

TEST_F(HandoverTest, a_restart_of_the_primary_leaves_the_vip) {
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

TEST_F(HandoverTest, a_holder_that_resigns_closes_its_clients_first) {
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
TEST_F(HandoverTest, clients_get_an_error_when_no_member_may_hold_the_vip) {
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

TEST_F(HandoverTest, the_last_of_three_members_serves_after_deliberate_stops) {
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

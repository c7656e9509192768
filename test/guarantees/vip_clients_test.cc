// What the clients of a VIP see when it moves. test/network/handover_test.cc has the rarer cases.
#include <poll.h>

#include "test/support/handover_fixture.h"
#include "test/support/load.h"

namespace weir::test {
namespace {

TEST_F(HandoverTest, waiting_clients_learn_of_a_takeover) {
  expect_resets_after_a_power_cut(2);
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

} // namespace
} // namespace weir::test

// The VIP of a pair has one holder. test/network/pair_test.cc has the rarer cases.
#include "test/support/pair_fixture.h"

namespace weir::test {
namespace {

// The check role may not end sessions, so the server's keepalives free the lock.
TEST_F(PairTest, TheHolderIsPoweredOff) {
  make(2, {{"recovery_user", ""}});
  const int first = holder();
  Connection client = open_transaction();
  expect_soon("the last reply is acknowledged", [this] {
    return sql(0, "SELECT count(*) FROM pg_stat_activity WHERE state = 'idle in transaction' "
                  "AND state_change < now() - interval '0.5 s' AND usename = 'app'") == "1";
  });
  power_off(first);
  expect_takeover(first, "power-off of the holder");
  expect_row_unlocked();
  start(first);
  expect_all_present();
  expect_served("the return of the quorum");
}

TEST_F(PairTest, LinksAreCut) {
  make(2);
  network_->deafen(0, 1);
  network_->deafen(1, 0);
  for (const int id : {0, 1}) {
    expect_soon(
        "both are alone",
        [&] { return console(id, "SHOW POOL_WATCHDOG").text().find("LOST") != std::string::npos; },
        kLong);
    Connection(conninfo(Network::address(id))).must("INSERT INTO written(v) VALUES ('alone')");
  }
  expect_served("a cut between the members");
  const int first = holder();
  network_->unplug(first);
  expect_takeover(first, "a cut of the holder");
  network_->plug(first);
  for (const int id : {0, 1}) network_->hear_all(id);
  expect_all_present();
  expect_served("the repair");
}

TEST_F(PairTest, ADeadMemberIsReplacedAtAnotherAddress) {
  make(2);
  const int survivor = holder();
  const int dead = 1 - survivor;
  Connection client(conninfo(vip_));
  power_off(dead);
  const std::string address = Network::free_address(1);
  for (const int id : {0, 1}) weir(id).set("hostname" + std::to_string(dead), "'" + address + "'");
  weir(survivor).reload();
  weir(dead).set("wd_etcd_directory", "'empty'");
  weir(dead).set("wd_listen_address", "'" + address + "'");
  network_->run(dead, "ip addr add " + address + "/24 dev eth0");
  start(dead);
  expect_soon(
      "failover is armed", [&] { return console(dead, "SHOW POOL_FAILOVER").value() == "armed"; },
      kLong);
  expect_all_present();
  expect_served("the replacement");
  EXPECT_TRUE(client.exec("SELECT 1").ok());
  EXPECT_EQ(holder(), survivor);
}

} // namespace
} // namespace weir::test

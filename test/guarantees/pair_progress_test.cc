// A pair with slow members, and the operator's commands that both members must follow.
#include <thread>

#include "test/support/pair_fixture.h"
#include "test/support/stalled_storage.h"

namespace weir::test {
namespace {

TEST_F(PairTest, SlowMembersKeepTheVipWithALongerDeadtime) {
  make(2, {{"wd_heartbeat_deadtime", "12"}});
  const int first = holder();
  Connection client(conninfo(vip_));
  const std::string lock = "SELECT pid FROM pg_locks WHERE classid = 2003134834 AND granted";
  expect_soon("the holder has the lock, with a longer timeout", [&] {
    const std::string session = sql(0, "SELECT pid FROM pg_locks WHERE classid = 2003134835 "
                                       "AND mode = 'ExclusiveLock'");
    return !session.empty() && session == sql(0, lock);
  });
  const std::string session = sql(0, lock);
  // Each stall is longer than the default limits for the lock and for an answer of etcd.
  for (int stall = 0; stall < 6; ++stall) {
    for (const int id : {0, 1}) signal_machine(id, SIGSTOP);
    std::this_thread::sleep_for(std::chrono::milliseconds(1200));
    for (const int id : {0, 1}) signal_machine(id, SIGCONT);
    client.must("INSERT INTO written(v) VALUES ('slow')");
    std::this_thread::sleep_for(std::chrono::milliseconds(300));
  }
  EXPECT_EQ(sql(0, lock), session);
  EXPECT_EQ(holder(), first);
  for (const int id : {0, 1}) EXPECT_FALSE(weir(id).logged("giving up the virtual IP"));
  power_off(first);
  expect_takeover(first, "power-off with a deadtime of 12 s");
}

TEST_F(PairTest, BothMembersFollowTheReplacementOfAStalledPrimaryAndAnAttach) {
  make(2);
  const int other = 1 - holder();
  const auto both_show = [&](const std::string& command, const std::string& text, bool wanted) {
    expect_soon(command + ": " + text, [&] {
      return std::ranges::all_of(std::array{0, 1}, [&](int id) {
        return (console(id, command).text().find(text) != std::string::npos) == wanted;
      });
    });
  };
  Connection client(conninfo(Network::address(other)));
  {
    const StalledStorage stall(cluster_->conninfo(0, "postgres"));
    PQsendQuery(client.raw(), "INSERT INTO written(v) VALUES ('in doubt')");
    both_show("SHOW POOL_FAILOVER", "they wait for the disk", true);
    const Answer promotion = console(other, "PROMOTE NODE 1");
    ASSERT_TRUE(promotion.ok()) << promotion.text();
    expect_served("the replacement of a stalled primary");
  }
  both_show("SHOW POOL_NODES", "pgweir rejoin", true);
  for (const int id : {0, 1}) EXPECT_FALSE(console(id, "ATTACH NODE 0").ok());
  cluster_->stop(0);
  both_show("SHOW POOL_NODES", "it is fenced", true);
  EXPECT_TRUE(console(other, "ATTACH NODE 0").ok());
  both_show("SHOW POOL_NODES", "it is fenced", false);
}

} // namespace
} // namespace weir::test

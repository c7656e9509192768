// Pairs with an external etcd or a witness, and what the lone member of a plain pair refuses.
#include <csignal>

#include "test/support/etcd_server.h"
#include "test/support/pair_fixture.h"

namespace weir::test {
namespace {

// etcd runs on the machine of the servers.
class ExternalEtcdTest : public PairTest {
protected:
  void prepare_servers() override { etcd_.start(); }
  void make_pair() { make(2, {{"wd_etcd", "external"}, {"wd_etcd_endpoints", endpoint()}}); }
  std::string endpoint() const { return "'" + etcd_.url() + "'"; }

  EtcdServer etcd_{Network::address(2)};
};

TEST_F(ExternalEtcdTest, TheVipAndWritesOutlastASilentEtcd) {
  make_pair();
  const int first = holder();
  const int changes = observer_->changes();
  Connection client = open_transaction();
  etcd_.signal(SIGSTOP);
  for (const int id : {0, 1}) expect_logged(id, "no member reaches etcd");
  client.must("SELECT pg_sleep(8)"); // longer than the lease and the wait before isolation_mode
  EXPECT_EQ(client.exec("COMMIT").tag, "COMMIT");
  expect_served("the silence of etcd");
  etcd_.signal(SIGCONT);
  expect_all_present();
  expect_served("the return of etcd");
  EXPECT_EQ(holder(), first);
  EXPECT_EQ(observer_->changes(), changes);
  EXPECT_TRUE(client.exec("SELECT 1").ok());
}

// The other member could promote a standby. A client that takes its lock changes nothing.
TEST_F(ExternalEtcdTest, AMemberThatAloneHasLostEtcdStopsWriting) {
  make_pair();
  const int first = holder();
  const std::string port = etcd_.url().substr(etcd_.url().rfind(':') + 1);
  network_->run(first, "ip rule add ipproto tcp dport " + port + " blackhole");
  expect_takeover(first, "the holder's loss of etcd");
  std::string lock;
  expect_soon("it reports the loss", [&] {
    lock = sql(0, "SELECT classid FROM pg_locks WHERE locktype = 'advisory' AND mode = 'ShareLock' "
                  "AND objid = " +
                      std::to_string(first));
    return !lock.empty();
  });
  Connection impostor(cluster_->conninfo(0));
  impostor.must("SELECT pg_advisory_lock_shared(" + lock + ", " + std::to_string(1 - first) + ")");
  expect_logged(first, "only reads are allowed");
  const Answer write =
      Connection(conninfo(Network::address(first))).exec("INSERT INTO written(v) VALUES ('lost')");
  EXPECT_EQ(write.sqlstate, "25006");
  network_->run(first, "ip rule del ipproto tcp dport " + port + " blackhole");
  expect_all_present();
}

TEST_F(PairTest, AWitnessLetsTheSurvivorPromote) {
  witness_ = 2;
  make(3, {{"synchronous_mode", "on"}});
  const int first = holder();
  expect_soon(
      "failover is armed", [&] { return console(first, "SHOW POOL_FAILOVER").value() == "armed"; },
      kLong);
  Connection(conninfo(vip_)).must("INSERT INTO written(v) VALUES ('acknowledged')");
  power_off(first);
  cluster_->kill_hard(0);
  expect_takeover(first, "the loss of the holder and the primary");
  EXPECT_EQ(promoted(), 1);
  EXPECT_EQ(
      Connection(conninfo(vip_)).value("SELECT count(*) FROM written WHERE v = 'acknowledged'"),
      "1");
}

// The other member may still write to the old primary.
TEST_F(PairTest, ALoneMemberFollowsAnOutsidePromotionOnlyWithForce) {
  make(2, {{"auto_promote", "off"}});
  const int lone = holder();
  const std::size_t before = weir(lone).log_size();
  power_off(1 - lone);
  expect_soon("it is alone", [&] {
    return weir(lone).log().find("the other member of the pair is absent", before) !=
           std::string::npos;
  });
  probe_.reset();
  cluster_->wait_replayed();
  cluster_->freeze(0);
  ASSERT_EQ(sql(1, "SELECT pg_promote()"), "t");
  expect_soon("the warning names the command", [&] {
    return console(lone, "SHOW WARNINGS").text().find("PROMOTE NODE 1 FORCE") != std::string::npos;
  });
  EXPECT_FALSE(weir(lone).logged("node 1 is the primary"));
  EXPECT_NE(console(lone, "DETACH NODE 2").message.find("is absent"), std::string::npos);
  const Answer forced = console(lone, "PROMOTE NODE 1 FORCE");
  EXPECT_TRUE(forced.ok()) << forced.text();
  probe_ = std::make_unique<ServiceProbe>(conninfo(vip_));
  expect_served("FORCE");
}

} // namespace
} // namespace weir::test

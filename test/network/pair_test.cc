// Two members with their own etcd and no witness: either keeps the VIP, and neither promotes alone.
#include <sys/wait.h>

#include "test/support/pair_fixture.h"
#include "test/support/scoped_folder.h"
#include "test/support/small_disk.h"
#include "test/support/upgrade_command.h"

namespace weir::test {
namespace {

// Its kernel answers keepalives, so only the successor can free the lock.
TEST_F(PairTest, TheHolderFreezes) {
  make(2, {{"pool_mode", "session"}});
  const int first = holder();
  Connection client = open_transaction();
  expect_soon("the holder has published its sessions", [this] {
    return sql(0, "SELECT count(*) FROM pg_stat_activity WHERE state = 'idle in transaction' "
                  "AND state_change < now() - interval '3 s' AND usename = 'app'") == "1";
  });
  signal_machine(first, SIGSTOP);
  expect_takeover(first, "freezing of the holder");
  expect_row_unlocked();
  signal_machine(first, SIGCONT);
  expect_all_present();
  expect_served("its thawing");
}

TEST_F(PairTest, AnUpgradeLeavesTheAddressWhereItIs) {
  make(2);
  const int first = holder();
  const int changes = observer_->changes();
  Connection client(conninfo(vip_));
  client.must("CREATE TEMP TABLE mine AS SELECT 42 AS v");
  ASSERT_TRUE(console(first, "DETACH NODE 2").ok());
  for (const int id : {1 - first, first, first}) {
    const InNetwork inside(network_->fd(id));
    expect_upgrade(weir(id));
    EXPECT_EQ(client.value("TABLE mine"), "42");
    expect_served("the upgrade of member " + std::to_string(id));
  }
  expect_all_present();
  EXPECT_EQ(console(first, "SHOW POOL_NODES").rows.at(2).at(3), "down");
  EXPECT_EQ(observer_->changes(), changes);
  // The new program must also remove the address that the old one has added.
  weir(first).stop();
  expect_takeover(first, "a stop after the upgrade");
}

// The address outlives a killed holder for a moment. Here it is on the loopback interface instead.
TEST_F(PairTest, ARestartedMemberServesNoClientOnALeftoverAddress) {
  make(2);
  const int other = 1 - holder();
  observer_.reset();
  crash(other);
  network_->run(other, "ip addr add " + vip_ + "/32 dev lo");
  start(other);
  ASSERT_TRUE(weir(other).wait_ready());
  const InNetwork inside(network_->fd(other));
  expect_soon("its own address serves",
              [&] { return Connection(conninfo(Network::address(other))).exec("SELECT 1").ok(); });
  EXPECT_FALSE(Connection(conninfo(vip_)).ok());
}

TEST_F(PairTest, ASwitchoverRaisesNoFalseWarningOnEitherMember) {
  make(2);
  ASSERT_TRUE(console(0, "SWITCHOVER TO 1").ok());
  for (const int id : {0, 1}) {
    expect_soon("the old primary", [&] { return weir(id).logged("is read-only"); });
    for (const char* text : {"it is writable", "data is stale", "WARNING:  there is no primary",
                             "WARNING:  automatic promotion is blocked: no"})
      EXPECT_FALSE(weir(id).logged(text)) << text;
  }
}

// Without a quorum only the lock decides, and a stall of 0.4 s passes it to the other member.
TEST_F(PairTest, AShortStallWithoutAQuorumDoesNotMoveTheVip) {
  make(2);
  network_->deafen(0, 1);
  network_->deafen(1, 0);
  for (const int id : {0, 1}) expect_logged(id, "is now without a quorum");
  const int first = holder();
  const auto locker = [this] {
    return sql(0, "SELECT host(client_addr) FROM pg_locks JOIN pg_stat_activity USING (pid) "
                  "WHERE classid = x'77656972'::int AND objsubid = 2");
  };
  expect_soon("the holder has the lock", [&] { return locker() == Network::address(first); });
  Connection client(conninfo(vip_));
  signal_machine(first, SIGSTOP);
  expect_soon("the other has the lock", [&] { return locker() == Network::address(1 - first); });
  signal_machine(first, SIGCONT);
  expect_soon("the lock returns", [&] { return locker() == Network::address(first); });
  EXPECT_TRUE(client.exec("SELECT 1").ok());
  EXPECT_EQ(holder(), first);
  EXPECT_FALSE(weir(first).logged("giving up the virtual IP"));
}

TEST_F(PairTest, ASmartStopClosesTheClientsOfTheVip) {
  make(2, {{"wd_handover_timeout", "200ms"}});
  const int first = holder();
  Connection idle(conninfo(vip_));
  Connection busy = open_transaction();
  weir(first).stop(SIGTERM);
  expect_takeover(first, "a smart stop of the holder");
  for (Connection* client : {&idle, &busy}) {
    EXPECT_FALSE(client->exec("SELECT 1").ok());
    EXPECT_NE(client->error().find("administrator command"), std::string::npos) << client->error();
  }
  expect_row_unlocked();

  crash(1 - first);
  start(first);
  expect_takeover(1 - first, "the start of one member alone");
}

TEST_F(PairTest, TogetherTheyPromoteAndAloneTheyNeedAnOperator) {
  make(2);
  cluster_->kill_hard(0);
  expect_soon(
      "a standby is promoted", [this] { return promoted() == 1; }, kLong);
  expect_served("a failover");
  const int primary = sql(1, "SELECT pg_is_in_recovery()") == "f" ? 1 : 2;
  const std::string last = std::to_string(3 - primary);
  const int survivor = 1 - holder();
  power_off(1 - survivor);
  cluster_->kill_hard(primary);
  expect_soon(
      "only a forced promotion is offered",
      [&] {
        return console(survivor, "PROMOTE NODE " + last).message.find("FORCE") != std::string::npos;
      },
      kLong);
  EXPECT_EQ(promoted(), 0);
  EXPECT_EQ(console(survivor, "SHOW POOL_FAILOVER").value(), "off");
  expect_soon(
      "it is promoted", [&] { return console(survivor, "PROMOTE NODE " + last + " FORCE").ok(); },
      kLong);
  expect_served("a forced promotion");
}

TEST_F(PairTest, AFenceCommandAllowsAPromotion) {
  make(2, {{"wd_fence_command", "'echo fencing %d at %h; test -e powered_off'"}});
  const int first = holder();
  power_off(first);
  cluster_->kill_hard(0);
  expect_logged(1 - first, "is not promoted: wd_fence_command");
  EXPECT_TRUE(weir(1 - first).logged("fencing " + std::to_string(first) + " at " +
                                     Network::address(first)));
  EXPECT_EQ(promoted(), 0);
  weir(1 - first).add_file("powered_off", "");
  expect_served("fencing and promotion");
  EXPECT_EQ(promoted(), 1);

  // The fenced member knows nothing of that, and comes back alone beside the old primary.
  crash(1 - first);
  cluster_->start(0);
  const std::string rows = sql(0, "SELECT count(*) FROM written");
  start(first);
  expect_takeover(1 - first, "the return of the fenced member");
  EXPECT_EQ(sql(0, "SELECT count(*) FROM written"), rows);
}

TEST_F(PairTest, AnIpv6AddressIsAnnounced) {
  vip_ = "fd77::100";
  make(2);
  const int first = holder();
  // Without an announcement the client would keep the old neighbor entry for an hour.
  network_->run(
      2, "ip ntable change name ndisc_cache dev eth0 base_reachable 3600000 delay_probe 3600000");
  crash(first);
  expect_takeover(first, "a crash of the holder");
}

// The program that the members run as etcd fails while a file exists.
TEST_F(PairTest, WithThreeMembersTheVipOutlastsEtcd) {
  const std::string folder = make_folder("etcd");
  write_file(folder + "/etcd",
             "#!/bin/sh\ntest ! -e " + folder + "/off && exec /usr/bin/etcd \"$@\"\n");
  std::filesystem::permissions(folder + "/etcd", std::filesystem::perms::all);
  ::setenv("PATH", (folder + ":" + std::getenv("PATH")).c_str(), 1);
  make(3);
  write_file(folder + "/off", "");
  for (int id = 0; id < members(); ++id) {
    for (const pid_t pid : process_tree(weir(id).pid())) {
      if (read_file("/proc/" + std::to_string(pid) + "/comm") == "etcd\n") ::kill(pid, SIGKILL);
    }
  }
  expect_logged(holder(), "no member reaches etcd");
  expect_served("the loss of etcd");
  const int first = holder();
  expect_soon("its etcd is shown as down", [&] {
    const Answer members = console(first, "SHOW POOL_WATCHDOG");
    return members.ok() && members.rows.at(static_cast<std::size_t>(first)).back() == "down";
  });
  crash(first);
  expect_takeover(first, "a crash of the holder without etcd");
  remove_folder(folder);
  start(first);
  expect_all_present();
  expect_served("the return of etcd");
}

TEST_F(PairTest, AMemberThatCannotTakeTheVipSaysSoBeforehand) {
  make(2);
  const int other = 1 - holder();
  weir(other).stop();
  weir(other).set("if_up_cmd", "'ip addr add $_IP_$/24 dev ens33'");
  start(other);
  expect_all_present();
  expect_soon("the warning", [&] {
    return console(other, "SHOW WARNINGS").text().find("ens33") != std::string::npos;
  });
  for (const char* command : {"doctor -f", "--check-config"}) {
    const Output checked = run({.argv = {"/bin/sh", "-c", "$0 $1 $2", weir(other).binary(), command,
                                         weir(other).config_file()}});
    const std::size_t found = checked.out.find("the interface ens33");
    ASSERT_NE(found, std::string::npos) << checked.out;
    const std::string line = checked.out.substr(checked.out.rfind('\n', found) + 1);
    EXPECT_TRUE(line.starts_with("warning")) << line;
    EXPECT_NE(line.find("member cannot take the virtual IP"), std::string::npos) << line;
  }
  Connection client(conninfo(vip_));
  EXPECT_NE(console(1 - other, "HANDOVER").message.find("set the virtual IP"), std::string::npos);
  EXPECT_TRUE(client.exec("SELECT 1").ok());
}

TEST_F(PairTest, AFullDiskOnOneMemberDoesNotPreventAFailover) {
  const ScopedFolder folder("disk");
  const SmallDisk disk(folder.path("state"));
  ASSERT_TRUE(disk.resize(600));
  make(2);
  weir(1).stop();
  weir(1).set("work_dir", "'" + folder.path("state") + "'");
  ASSERT_EQ(
      run({.argv = {"/bin/cp", "-a", weir(1).folder() + "/pgweir_etcd", folder.path("state")}})
          .code,
      0);
  start(1);
  expect_all_present();
  ASSERT_FALSE(weir(1).logged("so that etcd can continue")) << "it is freed too early";
  // A file would fill the disk gradually, and could then take the reserve's place too.
  expect_soon("the disk is full", [&] {
    const auto space = std::filesystem::space(folder.path("state"));
    return disk.resize(static_cast<int>((space.capacity - space.free) >> 20U) + 1);
  });
  expect_soon("the reserve is freed", [&] { return weir(1).logged("so that etcd can continue"); });
  expect_soon(
      "failover is armed", [&] { return console(0, "SHOW POOL_FAILOVER").value() == "armed"; },
      kLong);
  cluster_->kill_hard(0);
  expect_soon(
      "a standby is promoted", [this] { return promoted() == 1; }, kLong);
  expect_served("a failover");
  weir(1).stop();
}

} // namespace
} // namespace weir::test

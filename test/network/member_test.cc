// Real etcd members as pgweir runs them, three on loopback: founded, killed, wiped, damaged, frozen
// and removed.
#include <filesystem>
#include <fstream>

#include "test/support/three_members.h"

namespace weir::test {
namespace {

using std::chrono::seconds;
using watchdog::EtcdMember;
using watchdog::MemberSettings;
namespace fs = std::filesystem;

TEST_F(MemberTest, AMajorityIsEnoughAndTheThirdMayComeLater) {
  start(2);
  EXPECT_FALSE(reached([&] { return member(2)->works(); }, seconds(3))) << "one alone";
  start(1);
  EXPECT_TRUE(reached([&] { return member(1)->works() && member(2)->works(); })) << states();
  start(0);
  EXPECT_TRUE(reached([&] { return all_work(); })) << states();
  bool stopped = false;
  member(0)->stop([&] { stopped = true; });
  EXPECT_TRUE(reached([&] { return stopped; }));
  EXPECT_EQ(etcd(0), -1);
  EXPECT_TRUE(member(1)->works() && member(2)->works());
}

TEST_F(MemberTest, APairStopsQuicklyWithAndWithoutAQuorum) {
  machines_.pop_back();
  for (const bool frozen_peer : {false, true}) {
    for (int i = 0; i < 2; ++i) start(i);
    ASSERT_TRUE(reached([&] { return member(0)->works() && member(1)->works(); })) << states();
    if (frozen_peer) {
      member(1)->leave_lead_to_another();
      reached([] { return false; }, seconds(1));
      const pid_t peer = etcd(1);
      ASSERT_GT(peer, 0);
      ::kill(peer, SIGSTOP);
    }
    for (int i = 0; i < 2; ++i) {
      const Monotonic begun = monotonic_now();
      bool stopped = false;
      member(i)->stop([&] { stopped = true; });
      ASSERT_TRUE(reached([&] { return stopped; }));
      const std::chrono::duration<double> took = monotonic_now() - begun;
      std::printf("member %d stops after %.2f s\n", i, took.count());
      EXPECT_LT(took.count(), 1.5);
    }
  }
}

// Each has founded a cluster of its own before it could see the others.
TEST_F(MemberTest, ClustersThatCannotWorkAreGivenUp) {
  const auto founded = [&](int machine) {
    start(machine);
    EXPECT_TRUE(reached([&] { return fs::exists(folder(machine) + "/data/member/wal"); }));
    member(machine).reset();
    EXPECT_TRUE(reached([&] { return etcd(machine) == -1; }));
  };
  for (const int machine : {2, 1, 0}) founded(machine);
  for (const int machine : {2, 1, 0}) start(machine);
  EXPECT_TRUE(reached([&] { return all_work(); })) << states();
}

TEST_F(MemberTest, WhatIsKilledWipedDamagedOrRemovedComesBack) {
  for (int i = 0; i < 3; ++i) start(i);
  ASSERT_TRUE(reached([&] { return all_work(); })) << states();

  const pid_t killed = etcd(1);
  ASSERT_GT(killed, 0);
  ::kill(killed, SIGKILL);
  EXPECT_TRUE(reached([&] { return !member(1)->works(); }));
  EXPECT_TRUE(reached([&] { return all_work(); })) << states();
  EXPECT_NE(etcd(1), killed);

  member(2).reset();
  EXPECT_TRUE(reached([&] { return etcd(2) == -1; }));
  remove_folder(folder(2));
  start(2);
  EXPECT_TRUE(reached([&] { return all_work(); })) << "wiped: " << states();

  member(0).reset();
  EXPECT_TRUE(reached([&] { return etcd(0) == -1; }));
  for (const auto& file : fs::directory_iterator(folder(0) + "/data/member/wal")) {
    std::fstream log(file.path(), std::ios::in | std::ios::out | std::ios::binary);
    log.seekp(200);
    log << "no longer what was written";
  }
  start(0);
  EXPECT_TRUE(reached([&] { return member(0)->state().find("damaged") != std::string::npos; }))
      << states();
  EXPECT_TRUE(reached([&] { return all_work(); })) << "damaged: " << states();
}

TEST_F(MemberTest, AFrozenOneIsStartedAgain) {
  for (int i = 0; i < 3; ++i) start(i);
  ASSERT_TRUE(reached([&] { return all_work(); })) << states();
  const pid_t frozen = etcd(0);
  ::kill(frozen, SIGSTOP);
  EXPECT_TRUE(reached([&] { return !member(0)->works(); }));
  EXPECT_TRUE(reached([&] { return all_work(); })) << states();
  EXPECT_NE(etcd(0), frozen);
}

// The third machine was taken out of service, and off the configuration of the others.
TEST_F(MemberTest, WhoIsNotConfiguredAndNotThereDoesNotCount) {
  for (int i = 0; i < 3; ++i) start(i);
  ASSERT_TRUE(reached([&] { return all_work(); })) << states();
  machines_.pop_back();
  for (int i = 0; i < 2; ++i) start(i);
  const auto listed = [&] {
    watchdog::HttpClient http(loop_);
    http.use_tls(*watchdog::client_context(member(0)->credentials()), false);
    std::size_t count = 0;
    http.call({"127.0.0.1", machines_[0].port, true}, {"/members"},
              [&](const watchdog::HttpAnswer& answer) {
                const auto list = watchdog::read_peer_list(answer.body);
                count = list ? list->size() : 99;
              });
    EXPECT_TRUE(reached([&] { return count != 0; }));
    return count;
  };
  ASSERT_TRUE(reached([&] { return member(0)->works() && member(1)->works(); })) << states();
  member(0)->drop_unlisted();
  EXPECT_FALSE(reached([&] { return listed() == 2; }, seconds(3))) << "it is there";
  member(2).reset();
  EXPECT_TRUE(reached([&] {
    member(0)->drop_unlisted();
    return listed() == 2;
  })) << states();
}

TEST_F(MemberTest, NothingIsListenedOnWithoutAKeyButLoopback) {
  machines_[1].host = "192.0.2.1";
  MemberSettings settings{0, machines_, folder(0)};
  EtcdMember open(loop_, settings);
  const Status refused = open.start();
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().hint.find("wd_authkey"), std::string::npos);
}

} // namespace
} // namespace weir::test

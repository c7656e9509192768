// The virtual address on real interfaces: taken, kept, given up, and taken away from holders that
// are frozen or killed.
#include "watchdog/vip/vip.h"

#include <gtest/gtest.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include <csignal>
#include <functional>
#include <memory>
#include <thread>

#include "test/support/network.h"
#include "test/support/wait.h"

namespace weir::test {
namespace {

using std::chrono::seconds;
using watchdog::Vip;
using watchdog::VipSettings;
constexpr seconds kLease{3}; // a busy machine may keep a process waiting for a second

class VipTest : public testing::Test {
protected:
  void SetUp() override {
    if (const std::string why = Network::why_not(); !why.empty()) GTEST_SKIP() << why;
    network_ = std::make_unique<Network>(3);
    settings_.delegate_ip = vip_;
  }

  // A process on MACHINE that holds the address until it has been frozen for longer than its lease.
  pid_t holder(int machine) {
    const pid_t pid = fork();
    if (pid != 0) {
      holders_.push_back(pid);
      return pid;
    }
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    std::signal(SIGPIPE, SIG_IGN);
    const InNetwork inside(network_->fd(machine));
    EventLoop loop;
    Vip vip(loop, settings_);
    SignalEvent on_term;
    on_term.watch(loop, SIGTERM, [&] { vip.release([&] { loop.stop(); }); });
    Monotonic renewed = monotonic_now();
    Timer lease;
    lease.set(loop, [&] {
      if (monotonic_now() - renewed > kLease) return;
      renewed = monotonic_now();
      vip.hold(renewed + kLease);
      lease.arm(Milliseconds(100));
    });
    lease.arm(Milliseconds(0));
    loop.run();
    _exit(0);
  }
  void TearDown() override {
    for (const pid_t pid : holders_) {
      ::kill(pid, SIGKILL);
      ::waitpid(pid, nullptr, 0);
    }
  }
  // What is tested here are times: that something lasts.
  static void pass(Monotonic::duration time) { std::this_thread::sleep_for(time); }
  bool has(int machine) const { return network_->has_address(machine, vip_); }
  bool answers() const {
    return network_->run(2, "ping -n -q -c 1 -W 1 " + vip_ +
                                " >/dev/null && echo yes || echo no") == "yes\n";
  }

  const std::string vip_ = Network::free_address(0);
  VipSettings settings_;
  std::unique_ptr<Network> network_;
  std::vector<pid_t> holders_;
};

TEST_F(VipTest, IsTakenKeptAndGivenUp) {
  const pid_t pid = holder(0);
  expect_soon("the address is there", [&] { return has(0); });
  EXPECT_TRUE(answers());
  pass(Vip::kOutlives + seconds(1));
  expect_soon("it is there for longer than the kernel would keep it", [&] { return has(0); });
  ::kill(pid, SIGTERM);
  expect_soon("it is given up", [&] { return !has(0); });
}

TEST_F(VipTest, LeavesWhoIsFrozenAndDoesNotComeBack) {
  const pid_t pid = holder(0);
  expect_soon("the address is there", [&] { return has(0); });
  ::kill(pid, SIGSTOP);
  const Monotonic frozen = monotonic_now();
  expect_soon(
      "the kernel takes it", [&] { return !has(0); }, Vip::kOutlives);
  pass(kLease + frozen - monotonic_now());
  ::kill(pid, SIGCONT);
  EXPECT_FALSE(wait_until([&] { return has(0); }, seconds(2))) << "a lease that has ended was used";
}

TEST_F(VipTest, LeavesWhoIsKilledAndNeighboursFollowItAtOnce) {
  const pid_t pid = holder(0);
  expect_soon("the address is there", [&] { return has(0); });
  expect_soon("it answers", [&] { return answers(); });
  const std::string before = network_->run(2, "ip neigh show " + vip_);
  ::kill(pid, SIGKILL);
  expect_soon(
      "the kernel takes it", [&] { return !has(0); }, Vip::kOutlives);
  holder(1);
  expect_soon("the next one has it", [&] { return has(1); });
  // Without an announcement the old entry would stand for half a minute.
  expect_soon(
      "the neighbour knows", [&] { return network_->run(2, "ip neigh show " + vip_) != before; },
      seconds(10));
  EXPECT_TRUE(answers());
}

TEST_F(VipTest, CommandsOfPgpoolAreLeasedToo) {
  settings_.if_up_cmd = "/usr/bin/sudo /sbin/ip addr add $_IP_$/24 dev eth0 label eth0:0";
  settings_.if_down_cmd = "/usr/bin/sudo /sbin/ip addr del $_IP_$/24 dev eth0";
  settings_.arping_cmd = "arping -U $_IP_$ -w 1 -I eth0";
  const pid_t pid = holder(0);
  expect_soon("the address is there", [&] { return has(0); });
  EXPECT_NE(network_->run(0, "ip addr show eth0")
                .find(vip_ + "/24 scope global secondary dynamic eth0:0"),
            std::string::npos);
  ::kill(pid, SIGSTOP);
  expect_soon(
      "the kernel takes it", [&] { return !has(0); }, Vip::kOutlives);
}

TEST_F(VipTest, OtherCommandsAreUndoneWhenNobodyIsThereAnyMore) {
  settings_.if_up_cmd = "true && /sbin/ip addr add $_IP_$/24 dev eth0";
  settings_.if_down_cmd = "true && /sbin/ip addr del $_IP_$/24 dev eth0";
  settings_.if_cmd_path = "";
  for (const int signal : {SIGTERM, SIGKILL, SIGSTOP}) {
    const pid_t pid = holder(0);
    expect_soon("the address is there", [&] { return has(0); });
    pass(Vip::kOutlives + seconds(1));
    expect_soon("it is kept", [&] { return has(0); });
    ::kill(pid, signal);
    expect_soon("it is gone", [&] { return !has(0); });
  }
}

TEST_F(VipTest, AnAddressLeftByACustomCommandIsRemovedAtStart) {
  settings_.if_up_cmd = "true && ip addr add $_IP_$/24 dev eth0";
  settings_.if_down_cmd = "true && ip addr del $_IP_$/24 dev eth0";
  network_->run(0, "ip addr add " + vip_ + "/24 dev eth0");
  ASSERT_TRUE(has(0));
  EventLoop loop;
  std::unique_ptr<Vip> follower;
  {
    const InNetwork inside(network_->fd(0));
    follower = std::make_unique<Vip>(loop, settings_);
  }
  expect_soon("if_down_cmd has removed it", [&] { return !has(0); });
}

} // namespace
} // namespace weir::test

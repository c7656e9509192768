// Members with a VIP under wd_heartbeat_deadtime, and under a service manager's signals.
#include <cstring>

#include "test/support/vip_fixture.h"

namespace weir::test {
namespace {

using std::chrono::seconds;

class MemberServiceTest : public VipFixture {
protected:
  void expect_takeover_only_after_the_deadtime(int count) {
    make(count, {{"wd_heartbeat_deadtime", "15"}});
    const int first = holder();
    signal_machine(first, SIGSTOP);
    const auto moved = [&] { return observer_->holder() >= 0 && observer_->holder() != first; };
    EXPECT_FALSE(wait_until(moved, seconds(7)));
    signal_machine(first, SIGCONT);
    expect_served("a stall of 7 s");
    EXPECT_EQ(holder(), first);

    const auto lost_at = std::chrono::steady_clock::now();
    power_off(first);
    expect_takeover(first, "power-off of the holder");
    EXPECT_GT(std::chrono::steady_clock::now() - lost_at, seconds(13));
  }
};

TEST_F(MemberServiceTest, APairWaitsForTheDeadtime) {
  expect_takeover_only_after_the_deadtime(2);
}

TEST_F(MemberServiceTest, ThreeMembersWaitForTheDeadtime) {
  expect_takeover_only_after_the_deadtime(3);
}

// The signal also ends etcd and, if it is SIGTERM, the command that renews the VIP.
TEST_F(MemberServiceTest, AStopSignalToEveryProcessHandsTheVipOver) {
  make(3);
  for (const int number : {SIGINT, SIGTERM}) {
    const int first = holder();
    signal_machine(first, number);
    expect_takeover(first, strsignal(number));
    EXPECT_EQ(weir(first).wait_end(), 0);
    start(first);
    expect_all_present();
  }
}

} // namespace
} // namespace weir::test

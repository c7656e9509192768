// A pair is upgraded from the release in previous_release.txt, one machine at a time.
#include "test/support/paths.h"
#include "test/support/vip_fixture.h"

namespace weir::test {
namespace {

using UpgradeTest = VipFixture;

TEST_F(UpgradeTest, OneMachineAtATime) {
  const std::string previous = source_dir() + "/build/previous/pgweir";
  if (!std::filesystem::exists(previous))
    GTEST_SKIP() << previous << " is missing; ./check builds it from the Git history";
  const std::string current = program_under_test();
  ::setenv("PGWEIR_TEST_BINARY", previous.c_str(), 1);
  make(2);
  ::setenv("PGWEIR_TEST_BINARY", current.c_str(), 1);
  const int first = holder();
  ASSERT_TRUE(console(first, "DETACH NODE 2").ok());
  // The reply does not wait for the other members, and each must store the node's status itself.
  for (int id = 0; id < members(); ++id) {
    expect_soon("every member has detached the node",
                [id] { return console(id, "SHOW POOL_NODES").rows.at(2).at(3) == "down"; });
  }

  for (int step = 1; step <= members(); ++step) {
    const int id = (first + step) % members();
    weir(id).stop();
    std::filesystem::remove(weir(id).binary());
    std::filesystem::copy_file(current, weir(id).binary());
    // The previous release may have discarded data while the members founded their cluster.
    const std::size_t upgraded_at = weir(id).log_size();
    start(id);
    expect_all_present();
    expect_served("the upgrade of member " + std::to_string(id));
    EXPECT_EQ(console(id, "SHOW POOL_NODES").rows.at(2).at(3), "down");
    EXPECT_EQ(weir(id).log().find("data.old", upgraded_at), std::string::npos)
        << "etcd's data must be kept";
    if (step > 1) continue;
    // The two releases must also take over from each other after a failure.
    for (int round = 0; round < 2; ++round) {
      const int lost = holder();
      crash(lost);
      start(lost);
      expect_all_present();
      expect_served("a crash with mixed releases");
    }
  }
  const int last = holder();
  power_off(last);
  expect_takeover(last, "power-off after the upgrade");
}

} // namespace
} // namespace weir::test

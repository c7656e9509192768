// A pair is upgraded one machine at a time. It starts with PGWEIR_PREVIOUS_BINARY, or else with
// the latest release.
#include "test/support/init_settings.h"
#include "test/support/paths.h"
#include "test/support/vip_fixture.h"

namespace weir::test {
namespace {

class UpgradeTest : public VipFixture, public testing::WithParamInterface<int> {
protected:
  // The health checks of the first releases trust search_path, so they would fail in traps.sql.
  void prepare_servers() override {
    Connection(cluster_->conninfo(0, "postgres")).must("ALTER ROLE weir_check RESET search_path");
    cluster_->wait_replayed();
  }
};

std::string previous_binary() {
  if (const char* set = std::getenv("PGWEIR_PREVIOUS_BINARY")) return set;
  std::istringstream releases(read_file(source_dir() + "/test/releases/releases.txt"));
  std::string latest;
  for (std::string commit; releases >> commit;) latest = commit;
  return source_dir() + "/build/released/" + latest + "/pgweir";
}

TEST_P(UpgradeTest, OneMachineAtATime) {
  const std::string previous = previous_binary();
  if (!std::filesystem::exists(previous))
    GTEST_SKIP() << previous << " is missing; ./check builds it from the Git history";
  const std::string current = program_under_test();
  ::setenv("PGWEIR_TEST_BINARY", previous.c_str(), 1);
  // Only parameters that the first release has.
  make(GetParam(), with_pgpool_defaults({{"pool_mode", "transaction"},
                                         {"health_check_timeout", "3"},
                                         {"backend_weight0", "0"},
                                         {"backend_weight1", "1"},
                                         {"backend_weight2", "1"},
                                         {"synchronous_mode", ""},
                                         {"login_cache_ttl", ""}}));
  ::setenv("PGWEIR_TEST_BINARY", current.c_str(), 1);
  for (int id = 0; id < members(); ++id) weir(id).allow_traps();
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
      if (members() == 2) {
        // The previous release cannot serve alone. The restarted member may win the election again.
        start(lost);
        expect_all_present();
      } else {
        expect_soon(
            "the VIP expires", [&] { return observer_->holder() != lost; }, kLong);
      }
      expect_served("a crash with mixed releases");
      if (members() > 2) start(lost);
      expect_all_present();
    }
  }
  const int last = holder();
  power_off(last);
  expect_takeover(last, "power-off after the upgrade");
}
INSTANTIATE_TEST_SUITE_P(members, UpgradeTest, testing::Values(2, 3),
                         testing::PrintToStringParamName());

} // namespace
} // namespace weir::test

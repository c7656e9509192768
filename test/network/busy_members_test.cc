// Members on a machine whose cores are all busy.
#include <fstream>

#include "test/support/vip_fixture.h"

namespace weir::test {
namespace {

class BusyMembers : public VipFixture, public testing::WithParamInterface<int> {};

// WEIR_LOAD=SECONDS sets the duration; the default is 10.
TEST_P(BusyMembers, FullCpuLoadCausesNoTakeover) {
  const char* set = std::getenv("WEIR_LOAD");
  make(GetParam());
  const int changes = observer_->changes();
  std::vector<std::jthread> load;
  const unsigned threads = 2 * std::thread::hardware_concurrency();
  load.reserve(threads);
  for (unsigned i = 0; i < threads; ++i) {
    load.emplace_back([](const std::stop_token& stop) {
      while (!stop.stop_requested()) {
      }
    });
  }
  EXPECT_FALSE(wait_until([&] { return observer_->changes() != changes; },
                          std::chrono::seconds(set != nullptr ? std::atoi(set) : 10)));
  expect_served("full load");
}

INSTANTIATE_TEST_SUITE_P(members, BusyMembers, testing::Values(2, 3),
                         testing::PrintToStringParamName());

// While it lives, a process and its descendants share `percent` of a core in each 100 ms.
class CpuQuota {
public:
  CpuQuota(pid_t root, double percent) : folder_(top_ / ("pgweir-test-" + std::to_string(root))) {
    std::error_code refused;
    if (!std::filesystem::create_directory(folder_, refused)) return;
    std::ofstream(folder_ / (is_version_1_ ? "cpu.cfs_quota_us" : "cpu.max"))
        << static_cast<int>(percent * 1000);
    for (const pid_t pid : process_tree(root)) std::ofstream(folder_ / "cgroup.procs") << pid;
  }
  ~CpuQuota() {
    std::error_code busy;
    expect_soon("the cgroup is removed", [&] {
      std::ifstream members(folder_ / "cgroup.procs");
      for (pid_t pid = 0; members >> pid;) std::ofstream(top_ / "cgroup.procs") << pid;
      return !exists() || std::filesystem::remove(folder_, busy);
    });
  }
  CpuQuota(const CpuQuota&) = delete;
  CpuQuota& operator=(const CpuQuota&) = delete;
  bool exists() const { return std::filesystem::exists(folder_); }

private:
  const bool is_version_1_ = std::filesystem::exists("/sys/fs/cgroup/cpu/cpu.cfs_quota_us");
  const std::filesystem::path top_ = is_version_1_ ? "/sys/fs/cgroup/cpu" : "/sys/fs/cgroup";
  const std::filesystem::path folder_;
};

class StarvedPair : public VipFixture {};

// WEIR_CPU=PERCENT:DEADTIME:SECONDS sets each member's share of a core, with its etcd.
TEST_F(StarvedPair, KeepsTheVip) {
  double percent = 20;
  int deadtime = 3;
  int seconds = 10;
  if (const char* set = std::getenv("WEIR_CPU"))
    ASSERT_EQ(std::sscanf(set, "%lf:%d:%d", &percent, &deadtime, &seconds), 3);
  make(2, {{"wd_heartbeat_deadtime", std::to_string(deadtime)}});
  const int changes = observer_->changes();
  const CpuQuota first(weir(0).pid(), percent);
  const CpuQuota second(weir(1).pid(), percent);
  if (!first.exists()) GTEST_SKIP() << "this needs the cpu cgroup";
  std::this_thread::sleep_for(std::chrono::seconds(seconds));
  EXPECT_EQ(observer_->changes() - changes, 0) << "times that the VIP has come or gone";
  expect_served("the time under the quota");
  for (const int id : {0, 1}) EXPECT_FALSE(weir(id).logged("restarting it"));
}

} // namespace
} // namespace weir::test

#include "common/base/cpu_count.h"

#include <gtest/gtest.h>

#include <map>
#include <vector>

namespace weir {
namespace {

struct QuotaCase {
  const char* name;
  std::string memberships;
  std::map<std::string, std::string> files; // under /sys/fs/cgroup
  std::optional<int> cpus;
};

std::map<std::string, std::string> v1_quota(const std::string& directory, const char* quota) {
  return {{directory + "/cpu.cfs_quota_us", quota}, {directory + "/cpu.cfs_period_us", "100000\n"}};
}

const std::vector<QuotaCase> kQuotaCases{
    {"no /proc", "", {}, {}},
    {"v2 without the controller", "0::/\n", {}, {}},
    {"v2 unlimited", "0::/\n", {{"/cpu.max", "max 100000\n"}}, {}},
    {"v2 namespace", "0::/\n", {{"/cpu.max", "200000 100000\n"}}, 2},
    {"a fraction", "0::/\n", {{"/cpu.max", "10000 100000\n"}}, 1},
    {"rounded up", "0::/\n", {{"/cpu.max", "125000 50000\n"}}, 3},
    {"smaller ancestor",
     "0::/a/b/c\n",
     {{"/a/b/c/cpu.max", "8 1\n"}, {"/a/b/cpu.max", "max 1\n"}, {"/a/cpu.max", "3 1\n"}},
     3},
    {"smaller leaf", "0::/a/b\n", {{"/a/b/cpu.max", "2 1"}, {"/a/cpu.max", "3 1"}}, 2},
    {"a sibling's quota", "0::/a\n", {{"/b/cpu.max", "1 1"}}, {}},
    {"colons in the path", "0::/pod:cri:1\n", {{"/pod:cri:1/cpu.max", "4 1"}}, 4},
    {"v1", "3:cpuset:/x\n2:cpu,cpuacct:/a\n", v1_quota("/cpu/a", "150000\n"), 2},
    {"v1 unlimited", "2:cpu,cpuacct:/a\n", v1_quota("/cpu/a", "-1\n"), {}},
    {"v1 ancestor", "2:cpu,cpuacct:/a/b\n", v1_quota("/cpu/a", "100000\n"), 1},
    {"v1 subtree", "2:cpuacct,cpu:/docker/ab\n", v1_quota("/cpu", "300000\n"), 3},
    {"hybrid", "2:cpu,cpuacct:/a\n0::/b\n", v1_quota("/cpu/a", "400000\n"), 4},
    {"period 0", "0::/\n", {{"/cpu.max", "100000 0\n"}}, {}},
    {"huge", "0::/\n", {{"/cpu.max", "9223372036854775807 1\n"}}, 2147483647},
    {"truncated lines", "0:", {{"/cpu.max", "1 1"}}, {}}};

TEST(CpuQuota, table) {
  for (const QuotaCase& one : kQuotaCases) {
    std::map<std::string, std::string> files{{"/proc/self/cgroup", one.memberships}};
    for (const auto& [path, text] : one.files) files["/sys/fs/cgroup" + path] = text;
    EXPECT_EQ(cgroup_cpu_quota([&](const std::string& path) { return files[path]; }), one.cpus)
        << one.name;
  }
}

} // namespace
} // namespace weir

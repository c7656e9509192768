#include "common/base/cpu_count.h"

#include <gtest/gtest.h>

#include <map>
#include <vector>

namespace weir {
namespace {

struct QuotaCase {
  const char* name;
  std::string mounts;
  std::string memberships;
  std::map<std::string, std::string> files;
  std::optional<int> cpus;
};

const std::string kV2 = "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n"
                        "30 22 0:26 / /cg rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n";
const std::string kV1 = "31 22 0:27 / /set rw - cgroup cgroup rw,cpuset\n"
                        "32 22 0:28 / /cpu rw - cgroup cgroup rw,cpu,cpuacct\n";
const std::string kV1Subtree = "32 22 0:28 /docker/ab /cpu ro - cgroup cgroup rw,cpuacct,cpu\n";

std::map<std::string, std::string> v1_quota(const std::string& directory, const char* quota) {
  return {{directory + "/cpu.cfs_quota_us", quota}, {directory + "/cpu.cfs_period_us", "100000\n"}};
}

const std::vector<QuotaCase> kQuotaCases{
    {"no /proc", "", "", {}, {}},
    {"v2 without the controller", kV2, "0::/\n", {}, {}},
    {"v2 unlimited", kV2, "0::/\n", {{"/cg/cpu.max", "max 100000\n"}}, {}},
    {"v2 namespace", kV2, "0::/\n", {{"/cg/cpu.max", "200000 100000\n"}}, 2},
    {"a fraction", kV2, "0::/\n", {{"/cg/cpu.max", "10000 100000\n"}}, 1},
    {"rounded up", kV2, "0::/\n", {{"/cg/cpu.max", "125000 50000\n"}}, 3},
    {"smaller ancestor",
     kV2,
     "0::/a/b/c\n",
     {{"/cg/a/b/c/cpu.max", "8 1\n"}, {"/cg/a/b/cpu.max", "max 1\n"}, {"/cg/a/cpu.max", "3 1\n"}},
     3},
    {"smaller leaf", kV2, "0::/a/b\n", {{"/cg/a/b/cpu.max", "2 1"}, {"/cg/a/cpu.max", "3 1"}}, 2},
    {"a sibling's quota", kV2, "0::/a\n", {{"/cg/b/cpu.max", "1 1"}}, {}},
    {"colons in the path", kV2, "0::/pod:cri:1\n", {{"/cg/pod:cri:1/cpu.max", "4 1"}}, 4},
    {"outside the namespace", kV2, "0::/../b\n", {{"/cg/../b/cpu.max", "1 1"}}, {}},
    {"v1", kV1, "3:cpuset:/x\n2:cpu,cpuacct:/a\n", v1_quota("/cpu/a", "150000\n"), 2},
    {"v1 unlimited", kV1, "2:cpu,cpuacct:/a\n", v1_quota("/cpu/a", "-1\n"), {}},
    {"v1 ancestor", kV1, "2:cpu,cpuacct:/a/b\n", v1_quota("/cpu/a", "100000\n"), 1},
    {"v1 subtree", kV1Subtree, "2:cpuacct,cpu:/docker/ab\n", v1_quota("/cpu", "300000\n"), 3},
    {"v1 below it", kV1Subtree, "2:cpu:/docker/ab/c\n", v1_quota("/cpu/c", "300000\n"), 3},
    {"hybrid", kV2 + kV1, "2:cpu,cpuacct:/a\n0::/b\n", v1_quota("/cpu/a", "400000\n"), 4},
    {"period 0", kV2, "0::/\n", {{"/cg/cpu.max", "100000 0\n"}}, {}},
    {"huge", kV2, "0::/\n", {{"/cg/cpu.max", "9223372036854775807 1\n"}}, 2147483647},
    {"truncated lines", "1 2 - cgroup2\n1 2 3 / /cg rw -", "0:", {{"/cg/cpu.max", "1 1"}}, {}}};

TEST(CpuQuota, table) {
  for (QuotaCase one : kQuotaCases) {
    one.files["/proc/self/mountinfo"] = one.mounts;
    one.files["/proc/self/cgroup"] = one.memberships;
    EXPECT_EQ(cgroup_cpu_quota([&](const std::string& path) { return one.files[path]; }), one.cpus)
        << one.name;
  }
}

} // namespace
} // namespace weir

#include "common/base/cpu_count.h"

#include <sched.h>

#include <algorithm>
#include <cstdint>
#include <limits>
#include <sstream>
#include <thread>

#include "common/base/io/cgroup.h"
#include "common/base/io/files.h"

namespace weir {
namespace {

// `text` is "QUOTA PERIOD" in microseconds. "max" and -1 mean that there is no quota.
std::optional<int> quota_in_cpus(const std::string& text) {
  std::int64_t quota = 0;
  std::int64_t period = 0;
  if (!(std::istringstream(text) >> quota >> period) || quota <= 0 || period <= 0)
    return std::nullopt;
  return static_cast<int>(
      std::min<std::int64_t>((quota - 1) / period + 1, std::numeric_limits<int>::max()));
}

int cpus_of_affinity() {
  cpu_set_t usable;
  if (::sched_getaffinity(0, sizeof usable, &usable) == 0) return CPU_COUNT(&usable);
  return std::max(static_cast<int>(std::thread::hardware_concurrency()), 1);
}

} // namespace

std::optional<int> cgroup_cpu_quota(const std::function<std::string(const std::string&)>& read) {
  std::optional<int> smallest;
  for (const std::string& directory : cgroup_directories(read("/proc/self/cgroup"), "cpu")) {
    // A directory has the file of version 2, or the two of version 1.
    const auto quota =
        quota_in_cpus(read(directory + "/cpu.max") + read(directory + "/cpu.cfs_quota_us") + ' ' +
                      read(directory + "/cpu.cfs_period_us"));
    if (quota) smallest = std::min(*quota, smallest.value_or(*quota));
  }
  return smallest;
}

std::optional<int> cpu_quota() {
  static const std::optional<int> kQuota = cgroup_cpu_quota(read_text);
  return kQuota;
}

int usable_cpus() {
  const int cpus = cpus_of_affinity();
  return std::min(cpus, cpu_quota().value_or(cpus));
}

} // namespace weir

#include "common/base/cpu_count.h"

#include <sched.h>

#include <algorithm>
#include <cstdint>
#include <fstream>
#include <limits>
#include <sstream>
#include <string_view>
#include <thread>
#include <vector>

#include "common/base/text.h"
#include "common/base/text_lines.h"

namespace weir {
namespace {

bool lists_cpu_controller(std::string_view list) {
  return std::ranges::count(split_fields(list, ','), "cpu") > 0;
}

struct CgroupMount {
  bool v2 = false;
  std::string_view root; // the cgroup that appears at `directory`
  std::string_view directory;
};

// A line of /proc/self/mountinfo, if it is a hierarchy that can hold CPU quotas:
// ID PARENT DEVICE ROOT DIRECTORY OPTIONS [TAG...] - TYPE SOURCE CONTROLLERS
std::optional<CgroupMount> cpu_cgroup_mount(std::string_view line) {
  const std::vector<std::string_view> fields = split_fields(line, ' ');
  const auto dash = std::ranges::find(fields, "-");
  if (dash - fields.begin() < 6 || fields.end() - dash < 4) return std::nullopt;
  const bool v2 = dash[1] == "cgroup2";
  const bool v1 = dash[1] == "cgroup" && lists_cpu_controller(dash[3]);
  if (!v1 && !v2) return std::nullopt;
  return CgroupMount{v2, fields[3], fields[4]};
}

// This process's cgroup relative to the mount, from the lines ID:CONTROLLERS:PATH of
// /proc/self/cgroup. Empty if it is the mount's root or cannot be seen there.
std::string_view cgroup_below(const CgroupMount& mount, std::string_view memberships) {
  for (const std::string_view line : text_lines(memberships)) {
    const std::vector<std::string_view> fields = split_fields(line, ':');
    if (fields.size() < 3) continue;
    if (mount.v2 ? !fields[1].empty() : !lists_cpu_controller(fields[1])) continue;
    // The path can contain colons.
    std::string_view path = line.substr(fields[0].size() + fields[1].size() + 2);
    const std::string_view root = mount.root == "/" ? "" : mount.root;
    if (!path.starts_with(root)) return {};
    path.remove_prefix(root.size());
    return path.starts_with('/') && !path.starts_with("/..") && path != "/" ? path : "";
  }
  return {};
}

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
  const std::string memberships = read("/proc/self/cgroup");
  const std::string mounts = read("/proc/self/mountinfo");
  std::optional<int> smallest;
  for (const std::string_view line : text_lines(mounts)) {
    const auto mount = cpu_cgroup_mount(line);
    if (!mount) continue;
    for (std::string_view path = cgroup_below(*mount, memberships);;
         path = path.substr(0, path.rfind('/'))) {
      const std::string directory = std::string(mount->directory).append(path);
      const auto quota = quota_in_cpus(mount->v2 ? read(directory + "/cpu.max")
                                                 : read(directory + "/cpu.cfs_quota_us") + ' ' +
                                                       read(directory + "/cpu.cfs_period_us"));
      if (quota) smallest = std::min(*quota, smallest.value_or(*quota));
      if (path.empty()) break;
    }
  }
  return smallest;
}

std::optional<int> cpu_quota() {
  static const std::optional<int> kQuota = cgroup_cpu_quota([](const std::string& path) {
    std::ostringstream text;
    text << std::ifstream(path).rdbuf();
    return text.str();
  });
  return kQuota;
}

int usable_cpus() {
  const int cpus = cpus_of_affinity();
  return std::min(cpus, cpu_quota().value_or(cpus));
}

} // namespace weir

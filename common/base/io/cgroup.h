// The control groups of this process, in version 1 or 2, as mounted under /sys/fs/cgroup.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace weir {

// The directories that can hold a limit of `controller`: the process's group and its ancestors.
// `memberships` is the text of /proc/self/cgroup. Some do not exist in a container. Pure.
std::vector<std::string> cgroup_directories(std::string_view memberships,
                                            const std::string& controller);

} // namespace weir

// How many CPUs this process can keep busy.
#pragma once

#include <functional>
#include <optional>
#include <string>

namespace weir {

// The smallest CPU quota of this process's cgroup and its visible ancestors, in CPUs, rounded up.
// Nothing if there is no quota or it cannot be read. Handles cgroup v1 and v2. `read` returns the
// text of a file, which is empty if the file is missing. Pure.
std::optional<int> cgroup_cpu_quota(const std::function<std::string(const std::string&)>& read);
// The same for the real files. They are read once, so that all processes of an instance agree.
std::optional<int> cpu_quota();

// The number of CPUs on which this process may run, limited by cpu_quota(); at least 1.
int usable_cpus();

} // namespace weir

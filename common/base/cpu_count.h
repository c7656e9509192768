#pragma once

#include <sched.h>

#include <algorithm>
#include <thread>

namespace weir {

// The number of CPUs on which this process may run; at least 1.
inline int usable_cpus() {
  cpu_set_t usable;
  if (::sched_getaffinity(0, sizeof usable, &usable) == 0) return CPU_COUNT(&usable);
  return std::max(static_cast<int>(std::thread::hardware_concurrency()), 1);
}

} // namespace weir

// An idle pgweir uses next to no CPU time.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <thread>

#include "test/support/pgweir.h"

namespace weir::test {

// A process that spins gets more than a tenth of a core even on a busy machine.
inline void expect_no_process_spins(const Pgweir& weir) {
  std::map<pid_t, long> before;
  for (const pid_t pid : weir.processes()) before[pid] = cpu_ticks(pid);
  std::this_thread::sleep_for(std::chrono::seconds(2)); // the span that is measured
  for (const auto& [pid, ticks] : before)
    EXPECT_LT(cpu_ticks(pid) - ticks, 20) << command_line(pid);
}

} // namespace weir::test

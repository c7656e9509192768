// Runs "pgweir upgrade" for an instance of a test.
#pragma once

#include <gtest/gtest.h>

#include "test/support/pgweir.h"
#include "test/support/provoked_events.h"

namespace weir::test {

// The command's own program is the new one.
inline SpawnOptions upgrade_command(const Pgweir& weir, const std::string& program = {}) {
  provoke("@upgrade");
  return {.argv = {program.empty() ? weir.binary() : program, "-f", weir.config_file(), "upgrade"},
          .folder = weir.folder()};
}

inline Output upgrade(const Pgweir& weir, const std::string& program = {}) {
  return run(upgrade_command(weir, program));
}

inline void expect_upgrade(const Pgweir& weir, const std::string& program = {}) {
  const Output done = upgrade(weir, program);
  EXPECT_EQ(done.code, 0) << done.out;
  EXPECT_TRUE(done.out.starts_with("upgraded from ")) << done.out;
}

} // namespace weir::test

// Runs an unstarted Pgweir in the foreground with a hard limit of open files.
#pragma once

#include <string>

#include "test/support/pgweir.h"

namespace weir::test {

inline ChildProcess start_with_open_files(const Pgweir& weir, int limit) {
  SpawnOptions options;
  options.argv = {
      "/usr/bin/prlimit", "--nofile=" + std::to_string(limit), weir.binary(), "-n", "-f",
      weir.config_file()};
  options.output = weir.folder() + "/log";
  return ChildProcess(options);
}

} // namespace weir::test

// Runs pcp_* commands against a Pgweir.
#pragma once

#include <string>
#include <vector>

#include "test/support/pgweir.h"

namespace weir::test {

// Call before the start.
inline void enable_pcp(const Pgweir& weir) {
  weir.add_file("pcp.conf", "op:5ebe2294ecd0e0f08eab7690d2a6ee69\n");
  weir.add_file("pcppass", "*:*:op:secret\n");
}

inline Output run_pcp(const Pgweir& weir, std::vector<std::string> command) {
  SpawnOptions options;
  options.argv = std::move(command);
  options.argv[0] = program_under_test(options.argv[0]);
  options.argv.insert(options.argv.begin() + 1, {"-h", weir.folder(), "-U", "op", "-w"});
  options.environment = {{"PCPPASSFILE", weir.folder() + "/pcppass"}};
  return run(options);
}

} // namespace weir::test

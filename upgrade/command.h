// `pgweir upgrade`, and the socket on which a running instance awaits it.
//
// That socket has an abstract name with hashes of the configuration's path. So it needs neither a
// pid file nor a socket directory, and an instance that cannot be upgraded has none.
#pragma once

#include "common/base/result.h"
#include "common/base/unique_fd.h"
#include "common/config/config.h"

namespace weir::upgrade {

Result<UniqueFd> listen_for_command(const config::Config& config);

// Asks each instance that uses `config` to execute this program, and prints the outcome. Returns
// the exit status: 0, 1 after a failure, or kNoInstance.
inline constexpr int kNoInstance = 3;
int run_command(const config::Config& config);

} // namespace weir::upgrade

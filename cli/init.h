// "pgweir init": writes a configuration and a password file for an existing cluster, and prints the
// SQL for its roles on standard output. It uses only the privileges that its role has, changes no
// server and overwrites no file. Roles that exist keep their passwords, so a second proxy does not
// lock out the first.
#pragma once

#include "cli/options.h"
#include "common/base/result.h"

namespace weir::cli {

Status run_init(const Options& options);

} // namespace weir::cli

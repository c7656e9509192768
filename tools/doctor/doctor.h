// "pgweir doctor": tests a configuration against this machine and the live servers, and prints each
// result with its fix. It changes nothing.
#pragma once

#include "parent/reloader.h"

namespace weir::tools {

// The exit status: 1 if there is a problem, else 0.
int run_doctor(const parent::Accepted& accepted);
// The verdict after an error in the configuration, which the caller has printed. Returns 1.
int conclude_without_checks();

} // namespace weir::tools

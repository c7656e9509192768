// The start of a program that a running pgweir has executed for an upgrade.
#pragma once

#include "upgrade/program.h"

namespace weir::cli {

// Returns the exit status.
int succeed(upgrade::Inheritance inheritance);

} // namespace weir::cli

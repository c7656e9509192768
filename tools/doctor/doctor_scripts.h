// The checks of "pgweir doctor" for the operator's commands and scripts. It runs none of them.
#pragma once

#include "common/config/config.h"
#include "tools/doctor/doctor_report.h"

namespace weir::tools {

// A script may call a program only where it exists, so a missing one is a problem only
// `before_takeover`, and otherwise a warning.
void check_scripts(const config::Config& config, bool before_takeover, DoctorReport& report);

} // namespace weir::tools

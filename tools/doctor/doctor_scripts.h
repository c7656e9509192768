// The checks of "pgweir doctor" for the operator's commands. It runs none of them, and looks only
// at the program with which a command begins.
#pragma once

#include "common/config/config.h"
#include "tools/doctor/doctor_report.h"

namespace weir::tools {

void check_scripts(const config::Config& config, DoctorReport& report);

} // namespace weir::tools

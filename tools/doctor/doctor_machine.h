// The checks of "pgweir doctor" that need no server: directories, ports, limits and programs.
#pragma once

#include "common/config/config.h"
#include "tools/doctor/doctor_report.h"

namespace weir::tools {

void check_machine(const config::Config& config, DoctorReport& report);

} // namespace weir::tools

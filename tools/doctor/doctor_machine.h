// The checks of "pgweir doctor" that need no server: directories, ports, limits and the watchdog.
#pragma once

#include <sys/types.h>

#include <string>

#include "common/config/config.h"
#include "tools/doctor/doctor_report.h"

namespace weir::tools {

// `before_takeover`: the program that pgweir will replace has the ports.
void check_machine(const config::Config& config, bool before_takeover, DoctorReport& report);

// It is the file of pgweir.service, which has capabilities and restrictions that doctor lacks.
bool is_for_own_unit(const config::Config& config);

// This user can run it, by its absolute path or in a service's PATH. If not, errno has the cause.
bool has_program(const std::string& name);

} // namespace weir::tools

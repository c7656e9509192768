// The checks of "pgweir doctor" that SHOW WARNINGS also has.
#pragma once

#include "common/config/config.h"
#include "tools/doctor/doctor_report.h"

namespace weir::cli {

// Checks the free space, and reports the warnings of the instance if it runs. Call it last, because
// root becomes that instance's user.
void check_instance(const config::Config& config, DoctorReport& report);

} // namespace weir::cli

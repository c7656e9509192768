// The checks of "pgweir doctor" that SHOW WARNINGS also has.
#pragma once

#include "common/config/config.h"
#include "tools/doctor/doctor_report.h"

namespace weir::tools {

// The status file says that another node has replaced this one as the primary.
bool is_replaced_primary(const config::Config& config, int id);

void check_state_disk(const config::Config& config, DoctorReport& report);

// Reports the warnings of the instance if it runs. Call it last, because root becomes that
// instance's user.
void check_instance(const config::Config& config, DoctorReport& report);

} // namespace weir::tools

// Tests whether this user may move the virtual IP, without moving it. It is for Pgpool-II's unit,
// which has sudo instead of the capabilities of pgweir.service.
#pragma once

#include "common/config/config.h"
#include "tools/doctor/doctor_report.h"

namespace weir::tools {

void check_vip_privileges(const config::Config& config, DoctorReport& report);

} // namespace weir::tools

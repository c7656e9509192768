// doctor's check of patroni_urls.
#pragma once

#include "common/config/config.h"
#include "common/security/settings.h"
#include "tools/doctor/doctor_report.h"

namespace weir::tools {

// Returns `config` with the nodes that a running pgweir would have, so that they are checked too.
config::Config check_patroni(const config::Config& config, const security::Settings& settings,
                             DoctorReport& report);

} // namespace weir::tools

// The checks of "pgweir doctor" for a Pgpool-II or PgBouncer that still runs with the file.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "common/config/config.h"
#include "common/security/libpq_tls.h"
#include "tools/doctor/doctor_report.h"

namespace weir::tools {

// The program that pgweir is going to replace.
struct Predecessor {
  std::string name;
  uid_t user = 0;
  std::vector<std::string> arguments;
  std::string unit; // without ".service"; empty if systemd has not started it
};

// Nothing if no process, or pgweir itself, serves the configuration.
std::optional<Predecessor> find_predecessor(const config::Config& config);

// Checks its user, its options and its status file. Returns the nodes that are down in Pgpool-II.
// `check_user` may log in to it, whatever address that login has.
std::vector<int> check_takeover(const config::Config& config, const Predecessor& running,
                                const security::ServiceLogin& check_user, DoctorReport& report);

} // namespace weir::tools

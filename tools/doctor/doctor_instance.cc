#include "tools/doctor/doctor_instance.h"

#include "parent/warning_reporter.h"
#include "tools/console_client/console.h"

namespace weir::cli {
namespace {

void check_disk(const config::Config& config, DoctorReport& report) {
  const auto disk = parent::StateDisk::of(config);
  if (!disk) return;
  const auto shortage = disk->shortage();
  if (!shortage) return DoctorReport::ok("free space in " + disk->directory);
  report.add(*shortage);
}

} // namespace

void check_instance(const config::Config& config, DoctorReport& report) {
  check_disk(config, report);
  const auto warnings = console_command::query_console(config.file, "SHOW WARNINGS");
  if (!warnings) {
    if (config.use_watchdog)
      fmt::print("skipped  the state of etcd and the virtual IP: {}\n", warnings.error().message);
    return;
  }
  if (warnings->rows.empty()) DoctorReport::ok("the running pgweir has no warnings");
  for (const auto& row : warnings->rows) {
    // doctor tests these itself, also while pgweir is stopped.
    if (row.at(1).starts_with("disk_") || row.at(1) == "vip_unusable") continue;
    row.at(0) == "critical"
        ? report.problem(row.at(2), "see this code in the runbook: " + row.at(1))
        : DoctorReport::warn(row.at(2));
  }
}

} // namespace weir::cli

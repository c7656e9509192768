#include "tools/doctor/doctor_instance.h"

#include "cluster/status_file.h"
#include "parent/warning_reporter.h"
#include "tools/console_client/console.h"

namespace weir::tools {

bool is_replaced_primary(const config::Config& config, int id) {
  const std::string text =
      cluster::StatusFile(config.resolve_path(config.work_dir) + "/pgpool_status").read();
  const config::BackendConfig& node = config.backends.at(static_cast<std::size_t>(id));
  const auto primary = cluster::last_primary_in(text);
  return primary && primary->server != fmt::format("{}:{}", node.hostname, node.port) &&
         std::ranges::count(cluster::fenced_in(text, config.backends), id) > 0;
}

void check_state_disk(const config::Config& config, DoctorReport& report) {
  if (const auto disk = parent::StateDisk::of(config)) {
    const auto shortage = disk->shortage();
    shortage ? report.add(*shortage) : DoctorReport::ok("free space in " + disk->directory);
  }
}

void check_instance(const config::Config& config, DoctorReport& report) {
  const auto warnings = console_client::query_console(config.file, "SHOW WARNINGS");
  if (!warnings) {
    if (config.use_watchdog)
      fmt::print("skipped  the state of etcd and the virtual IP: {}\n", warnings.error().message);
    return;
  }
  if (warnings->rows.empty()) DoctorReport::ok("the running pgweir has no warnings");
  const bool has_own_problems = report.problems() > 0;
  for (const auto& row : warnings->rows) {
    // doctor tests these itself, also while pgweir is stopped.
    constexpr std::array kOwnCodes{"disk_low",      "disk_full",    "vip_unusable",
                                   "inactive_slot", "logical_slot", "failover_risk"};
    if (std::ranges::count(kOwnCodes, row.at(1)) > 0) continue;
    const std::string fix = has_own_problems
                                ? "begin with the problems above, which may cause this one"
                                : "see " + row.at(1) + " in doc/reference/problems.md";
    row.at(0) == "critical" ? report.problem(row.at(2), fix) : DoctorReport::warn(row.at(2));
  }
}

} // namespace weir::tools

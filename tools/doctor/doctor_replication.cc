#include "tools/doctor/doctor_replication.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/findings.h"
#include "tools/doctor/doctor_report.h"

namespace weir::cli {

void check_weight(const config::Config& config, int id, bool standby) {
  if (!config.load_balance_mode || config.backends[static_cast<std::size_t>(id)].weight > 0) return;
  if (standby)
    return DoctorReport::warn(
        fmt::format("node {}: this standby has weight 0, so load balancing sends it no reads", id),
        fmt::format("set backend_weight{} = 1, unless that is intended. To keep reads off "
                    "whichever node is the primary, set primary_weight = 0",
                    id));
  const bool others_take_reads = std::ranges::any_of(
      config.backends, [](const auto& node) { return node.port != 0 && node.weight > 0; });
  if (others_take_reads)
    DoctorReport::warn(
        fmt::format("node {}: the primary has weight 0, and would keep it as a standby", id),
        fmt::format("set backend_weight{} = 1 and primary_weight = 0", id));
}

void check_inactive_slots(const config::Config& config, int id, const SetupConnection& server,
                          bool standby) {
  if (config.inactive_slot_warning_size == 0) return;
  // Like the health check, this leaves out a standby's synchronized copies of the primary's slots.
  const auto slots = server.rows(fmt::format(
      "SELECT slot_name, pg_wal_lsn_diff({}, restart_lsn) FROM pg_replication_slots s "
      "WHERE NOT active AND NOT ({} AND to_jsonb(s) @> '{{\"synced\": true}}') ORDER BY 2 DESC",
      standby ? "pg_last_wal_replay_lsn()" : "pg_current_wal_lsn()", standby));
  if (!slots) return DoctorReport::not_checked(id, "its replication slots", slots.error());
  for (const SqlRow& slot : *slots) {
    const auto found =
        findings::test_inactive_slot(slot.at(0).value_or(""), std::stoll(slot.at(1).value_or("0")),
                                     config.inactive_slot_warning_size);
    if (found) DoctorReport::warn(fmt::format("node {}: {}", id, found->cause), found->fix);
  }
}

} // namespace weir::cli

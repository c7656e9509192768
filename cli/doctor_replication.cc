#include "cli/doctor_replication.h"

#include <fmt/format.h>

#include <algorithm>

#include "cli/doctor_report.h"
#include "common/base/sql_literal.h"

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
  const auto slots = server.rows(
      fmt::format("SELECT slot_name, pg_size_pretty(retained) "
                  "FROM pg_replication_slots, pg_wal_lsn_diff({}, restart_lsn) retained "
                  "WHERE NOT active AND retained >= {} ORDER BY retained DESC",
                  standby ? "pg_last_wal_replay_lsn()" : "pg_current_wal_lsn()",
                  config.inactive_slot_warning_size));
  if (!slots)
    return DoctorReport::warn(fmt::format("node {}: could not check its replication slots: {}", id,
                                          slots.error().message));
  for (const SqlRow& slot : *slots) {
    const std::string name = slot.at(0).value_or("");
    DoctorReport::warn(
        fmt::format("node {}: the inactive replication slot {} retains {} of WAL", id, name,
                    slot.at(1).value_or("")),
        fmt::format("start the standby or subscriber that uses it. If that is gone, run SELECT "
                    "pg_drop_replication_slot({}); on node {}",
                    sql_literal(name), id));
  }
}

} // namespace weir::cli

#include "health/slot_monitor.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/sql_literal.h"

namespace weir::health {
namespace {

std::string slot_warning(const std::string& name, std::int64_t bytes) {
  constexpr std::int64_t kKilobyte = 1024;
  const std::string size = bytes >= 10 * kKilobyte * kKilobyte
                               ? fmt::format("{} MB", bytes / kKilobyte / kKilobyte)
                               : fmt::format("{} kB", (bytes + kKilobyte - 1) / kKilobyte);
  // PostgreSQL allows no character in a slot's name that needs escaping, but a server may be wrong.
  const bool is_plain = name.find_first_of("'\\") == std::string::npos;
  return fmt::format("replication slot \"{}\" is inactive and retains {} of WAL; if it is no "
                     "longer needed, run on this node: SELECT pg_drop_replication_slot({});",
                     name, size, is_plain ? "'" + name + "'" : sql_literal(name));
}

} // namespace

std::optional<SlotMonitor::Report> SlotMonitor::answered(const ProbeAnswer& answer,
                                                         std::int64_t warning_size, Monotonic now) {
  if (answer.answer != shmem::Answer::Ok) query_soon();
  if (!answer.inactive_slots) {
    // An answer that was under way when the query became due must not clear the report.
    const bool is_current = queried_at_ && now - *queried_at_ < 2 * kQueryPeriod;
    const bool has_failed = answer.answer != shmem::Answer::Ok || !answer.errors.empty();
    return !is_current && has_failed ? std::optional(Report{}) : std::nullopt;
  }
  queried_at_ = now;
  std::erase_if(warned_at_, [&](const auto& one) { return now - one.second >= kWarningPeriod; });
  Report report;
  if (answer.lsn == 0) return report;
  std::size_t count = 0;
  for (const SlotRow& slot : *answer.inactive_slots) {
    const auto bytes =
        static_cast<std::int64_t>(answer.lsn - std::min(slot.restart_lsn, answer.lsn));
    if (count < report.slots.largest.size()) {
      shmem::InactiveSlots::Slot& entry = report.slots.largest.at(count++);
      entry.name.assign(slot.name);
      entry.retained_bytes = bytes;
    }
    const bool is_large = warning_size > 0 && bytes >= warning_size;
    if (is_large && warned_at_.try_emplace(slot.name, now).second)
      report.warnings.push_back(slot_warning(slot.name, bytes));
  }
  return report;
}

} // namespace weir::health

#include "health/slot_monitor.h"

#include "common/base/findings.h"

namespace weir::health {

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
    const std::int64_t bytes = slot.retained_bytes(answer.lsn);
    if (count < report.slots.largest.size()) {
      shmem::InactiveSlots::Slot& entry = report.slots.largest.at(count++);
      entry.name.assign(slot.name);
      entry.retained_bytes = bytes;
    }
    const auto found = findings::test_inactive_slot(slot.name, bytes, warning_size);
    if (found && warned_at_.try_emplace(slot.name, now).second)
      report.warnings.push_back(found->message());
  }
  return report;
}

} // namespace weir::health

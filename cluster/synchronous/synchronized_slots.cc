#include "cluster/synchronous/synchronized_slots.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "cluster/server_setting.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"

namespace weir::cluster {
namespace {

// The operator may have overwritten the value.
constexpr Milliseconds kSlotComparisonPeriod{5000};
constexpr int kHasFailoverSlots = 170000;

} // namespace

std::optional<SenderPids> senders_of(const StandbyNames& listed, const PrimaryReport& report) {
  SenderPids pids;
  for (const std::string& name : listed) {
    const auto sender = std::ranges::find(report.senders, name, &WalSender::name);
    if (sender == report.senders.end()) return std::nullopt;
    pids.push_back(sender->pid);
  }
  return pids;
}

void SynchronizedSlots::follow(ServerQuery& primary, const SenderPids& senders, const Done& done) {
  senders_ = senders;
  compare_at_ = monotonic_now() + kSlotComparisonPeriod;
  if (primary.server_version() < kHasFailoverSlots) return done({});
  const auto compare = [this, &primary, done](const Result<SqlRows>& rows) {
    if (!rows) return finish(fail(rows.error()), done);
    const std::string before = first_row_text(rows);
    const std::string slots = first_row_text(rows, 1);
    if (slots == before) return finish({}, done);
    alter_setting(primary, "synchronized_standby_slots", slots,
                  [this, before, slots, done](const Status& altered) {
                    if (altered)
                      log::info(
                          "changed synchronized_standby_slots on the primary from '{}' to '{}'",
                          before, slots);
                    finish(altered, done);
                  });
  };
  primary.ask(fmt::format("SELECT current_setting('synchronized_standby_slots'), "
                          "string_agg(slot_name, ',' ORDER BY slot_name) FROM pg_replication_slots "
                          "WHERE NOT temporary AND active_pid = ANY ('{{{}}}')",
                          fmt::join(senders, ",")),
              kStatementLimit, compare);
}

void SynchronizedSlots::finish(const Status& outcome, const Done& done) {
  if (!outcome && outcome.error().sqlstate == sqlstate::kConnectionFailure) return done(outcome);
  problem_ =
      outcome ? "" : "synchronized_standby_slots cannot be managed: " + outcome.error().one_line();
  done({});
}

} // namespace weir::cluster

#include "watchdog/stale_sessions.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/log.h"
#include "watchdog/agreement/lease_clock.h"

namespace weir::watchdog {
namespace {

// A previous holder that is alive uses this time to say so.
constexpr Milliseconds kTerminateAfter{6000};
constexpr Milliseconds kTerminateLimit{5000};

// A process that started later has only reused the pid. One that has begun a statement since the
// takeover has a live client. A session that this role may not end would fail the whole statement.
constexpr const char* kTerminate =
    "SELECT pg_catalog.count(*), pg_catalog.count(CASE WHEN me.rolsuper OR (NOT r.rolsuper AND "
    "(pg_catalog.pg_has_role(r.oid, 'USAGE') OR pg_catalog.pg_has_role('pg_signal_backend', 'USAGE'))) "
    "THEN pg_catalog.pg_terminate_backend(a.pid) END) "
    "FROM pg_catalog.pg_stat_activity a JOIN pg_catalog.pg_roles r ON r.oid = a.usesysid "
    "JOIN pg_catalog.pg_roles me ON me.rolname = current_user "
    "WHERE a.pid IN ({}) AND a.pid IN (SELECT pid FROM pg_catalog.pg_locks) "
    "AND a.backend_start < pg_catalog.now() - pg_catalog.make_interval(secs => {:.3f}) "
    "AND a.query_start < pg_catalog.now() - pg_catalog.make_interval(secs => {:.3f})";

double seconds_since(Monotonic time) {
  return std::chrono::duration<double>(lease_clock() - time).count();
}

} // namespace

void StaleSessions::update(const Participant& participant, bool held, int primary) {
  if (std::exchange(heard_, participant.heard()) != participant.heard()) remember(participant);
  if (!holder_ || !held) return;
  if (holder_->replaced == Monotonic{}) holder_->replaced = lease_clock();
  if (lease_clock() - holder_->replaced < kTerminateAfter) return;
  if (primary >= 0 && holder_->primary == primary && !holder_->pids.empty()) terminate(*holder_);
  holder_.reset();
}

void StaleSessions::remember(const Participant& participant) {
  const ClusterState& cluster = participant.cluster();
  if (holder_ && cluster.left.contains(holder_->member)) holder_.reset();
  for (const auto& [id, member] : cluster.members) {
    const bool known = holder_ && holder_->lease == member.lease;
    if (known && !member.record.vip.held) holder_.reset();
    // A dead member's record is there again for a moment when the quorum returns.
    const bool replaced = holder_ && holder_->replaced != Monotonic{};
    const Member* self = cluster.member(participant.settings().self);
    if (member.record.vip.held && !replaced && self != nullptr && !self->record.vip.held)
      holder_ = Holder{id, member.lease, member.record.primary, member.record.backend_pids, heard_};
  }
}

void StaleSessions::terminate(const Holder& holder) {
  query_ = std::make_unique<ServerQuery>(loop_, login_(holder.primary));
  const auto done = [this, member = holder.member](const Result<SqlRows>& rows) {
    query_->close();
    if (!rows || rows->size() != 1 || rows->front().size() != 2)
      return log::warning("watchdog: could not end the sessions of member {}: {}", member,
                          rows ? "the query returned no valid row" : rows.error().one_line());
    const std::string found = rows->front()[0].value_or("0");
    const std::string ended = rows->front()[1].value_or("0");
    if (found == "0") return;
    log::warning("watchdog: ended {} of {} sessions that member {} had left with locks{}", ended,
                 found, member,
                 ended == found ? "" : "; the others need pg_signal_backend or a superuser");
  };
  query_->ask(fmt::format(fmt::runtime(kTerminate), fmt::join(holder.pids, ", "),
                          seconds_since(holder.seen), seconds_since(holder.replaced)),
              kTerminateLimit, done);
}

} // namespace weir::watchdog

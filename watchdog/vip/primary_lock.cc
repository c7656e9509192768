#include "watchdog/vip/primary_lock.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/log.h"
#include "watchdog/agreement/lease_clock.h"

namespace weir::watchdog {
namespace {

constexpr std::int32_t kLockClass = 0x77656972; // "weir"
constexpr std::int32_t kHolderClass = kLockClass + 1;
constexpr Milliseconds kLockQueryLimit{2000}; // with the shortest idle timeout
constexpr int kFailuresWorthAWarning = 4;

// FNV-1a. Members of different releases must compute the same key.
std::int32_t lock_key(std::string_view name) {
  std::uint32_t hash = 2166136261U;
  for (const char c : name) hash = (hash ^ static_cast<unsigned char>(c)) * 16777619U;
  return static_cast<std::int32_t>(hash >> 1U);
}

std::string heartbeat_query(std::string_view condition, Milliseconds idle_timeout) {
  return fmt::format(
      "SELECT pg_catalog.pg_backend_pid(), pg_catalog.set_config('idle_session_timeout', '{}', false), "
      "CASE WHEN NOT pg_catalog.pg_is_in_recovery() THEN {} END",
      idle_timeout.count(), condition);
}

} // namespace

// CASE fixes the order of calls.
std::string has_vip_lock(std::string_view name, VipRole role) {
  const std::int32_t key = lock_key(name);
  const std::string take = fmt::format("pg_catalog.pg_try_advisory_lock({}, {})", kLockClass, key);
  const std::string holders_key = fmt::format("({}, {})", kHolderClass, key);
  if (role == VipRole::Holder)
    return fmt::format("CASE WHEN pg_catalog.pg_try_advisory_lock{} IS NOT NULL THEN {} END",
                       holders_key, take);
  return fmt::format("CASE WHEN NOT pg_catalog.pg_try_advisory_lock_shared{0} "
                     "THEN pg_catalog.pg_advisory_unlock_all() IS NULL "
                     "WHEN pg_catalog.pg_advisory_unlock_shared{0} THEN {1} END",
                     holders_key, take);
}

// Any client can take a lock, so only the sessions of pgweir's own role count (rule 71).
std::string all_have_lost_store(std::string_view name, int self, int members) {
  return fmt::format(
      "CASE WHEN pg_catalog.pg_try_advisory_lock_shared({0}, {1}) THEN {2} OPERATOR(pg_catalog.=) "
      "(SELECT pg_catalog.count(DISTINCT l.objid) FROM pg_catalog.pg_locks l, "
      "pg_catalog.pg_stat_activity a WHERE a.pid OPERATOR(pg_catalog.=) l.pid "
      "AND a.usename OPERATOR(pg_catalog.=) session_user AND l.granted "
      "AND l.locktype OPERATOR(pg_catalog.=) 'advisory' AND l.objsubid OPERATOR(pg_catalog.=) 2 "
      "AND l.classid OPERATOR(pg_catalog.=) '{0}') END",
      lock_key(fmt::format("{} has lost etcd", name)), self, members);
}

void PrimaryLock::use(int node, std::string condition, Milliseconds idle_timeout) {
  condition_ = std::move(condition);
  idle_timeout_ = idle_timeout;
  if (node == std::exchange(node_, node)) return;
  if (session_ != nullptr) {
    session_->close();
    loop_.destroy_later(std::move(session_));
  }
  failures_ = 0;
  node < 0 ? next_.disarm() : next_.arm(Milliseconds::zero());
}

Milliseconds PrimaryLock::query_limit() const {
  return kLockQueryLimit + idle_timeout_ - kLockIdleTimeout;
}

void PrimaryLock::beat() {
  const auto on_answer = [this, sent = lease_clock()](const Result<SqlRows>& rows) {
    answered(rows, sent);
  };
  if (session_ != nullptr && session_->server_version() != 0)
    return session_->ask(heartbeat_query(condition_, idle_timeout_), query_limit(), on_answer);
  // A new login picks up a changed address or password.
  session_ = std::make_unique<ServerQuery>(loop_, login_(node_));
  session_->ask_in_session("SELECT", query_limit(), [this, on_answer](const Result<SqlRows>& rows) {
    rows ? next_.arm(Milliseconds::zero()) : on_answer(rows);
  });
}

void PrimaryLock::answered(const Result<SqlRows>& rows, Monotonic sent) {
  LockHeartbeat heartbeat{node_, 0, false, sent};
  if (rows && rows->size() == 1 && rows->front().size() == 3) {
    heartbeat.session = cell_number<int>(rows->front());
    heartbeat.held = rows->front()[2] == "t";
  }
  failures_ = rows ? 0 : std::min(failures_ + 1, kFailuresWorthAWarning);
  if (failures_ == kFailuresWorthAWarning && reports_.happened(monotonic_now()))
    log::warning("watchdog: the lock on node {} is not available: {}", node_,
                 rows.error().one_line());
  next_.arm(kLockHeartbeat * std::max(failures_, 1));
  on_heartbeat_(heartbeat);
}

} // namespace weir::watchdog

#include "child/state/time_limits.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/check.h"
#include "common/base/sqlstate.h"

namespace weir::child {

using std::chrono::seconds;

TimeLimits time_limits(const config::Route& route) {
  return {.query_wait = seconds(route.client.query_wait_timeout),
          .query_notify = seconds(route.query_wait_notify),
          .query = seconds(route.pool.query_timeout),
          .transaction = seconds(route.pool.transaction_timeout),
          .idle_transaction = seconds(route.pool.idle_transaction_timeout),
          .client_idle = seconds(route.client.client_idle_timeout)};
}

TimeVerdict judge_time(const TimeState& state, const TimeLimits& limits, Monotonic now) {
  using Phase = TimeState::Phase;
  // The first limit that is over counts, else the earliest of those to come.
  TimeVerdict verdict;
  const auto judge = [&](TimeOver what, Milliseconds limit, std::optional<Monotonic> since) {
    if (limit.count() <= 0 || !since || verdict.over != TimeOver::Nothing) return;
    verdict.next = std::min<Monotonic>(verdict.next, *since + limit);
    if (verdict.next <= now) verdict = {what, now};
  };
  if (state.phase == Phase::Running) judge(TimeOver::Query, limits.query, state.query_since);
  if (state.phase == Phase::Waiting) judge(TimeOver::QueryWaiting, limits.query, state.query_since);
  // A client that waits for its first server connection has no transaction that would hold up
  // anybody.
  if (state.in_transaction || state.phase == Phase::Running)
    judge(TimeOver::Transaction, limits.transaction, state.transaction_since);
  if (state.phase == Phase::Waiting && !state.notified)
    judge(TimeOver::NotifyWaiting, limits.query_notify, state.query_since);
  if ((state.phase == Phase::Idle && state.in_transaction) || state.awaits_sync)
    judge(TimeOver::IdleTransaction, limits.idle_transaction, state.active_at);
  if (state.phase == Phase::Idle) judge(TimeOver::ClientIdle, limits.client_idle, state.active_at);
  if (state.phase == Phase::Idle)
    judge(state.in_transaction ? TimeOver::ServerIdleTransaction : TimeOver::ServerIdleSession,
          state.in_transaction ? limits.server.idle_in_transaction : limits.server.idle_session,
          state.active_at);
  if (state.in_transaction)
    judge(TimeOver::ServerTransaction, limits.server.transaction, state.transaction_since);
  return verdict;
}

Monotonic earliest_end(const TimeLimits& limits, Monotonic now) {
  Milliseconds least = Milliseconds::max();
  for (const Milliseconds limit : std::initializer_list<Milliseconds>{
           limits.query_notify, limits.query, limits.transaction, limits.idle_transaction,
           limits.client_idle, limits.server.idle_session, limits.server.idle_in_transaction,
           limits.server.transaction}) {
    if (limit.count() > 0) least = std::min(least, limit);
  }
  return least == Milliseconds::max() ? Monotonic::max() : now + least;
}

Error time_error(TimeOver over, const TimeLimits& limits, std::string_view user) {
  WEIR_CHECK(over != TimeOver::Nothing);
  if (over == TimeOver::NotifyWaiting) {
    Error notice =
        make_error(sqlstate::kSuccessfulCompletion,
                   "No server connection available in postgres backend, client being queued",
                   fmt::format("The client has waited for query_wait_notify, which is {} s.",
                               limits.query_notify.count()));
    notice.severity = Severity::Notice;
    return notice;
  }
  const auto exceeded = [user](std::string_view code, const char* message, std::string_view name,
                               seconds limit, std::string_view consequence) {
    return make_fatal(
        code, message,
        fmt::format("{} is {} s for user \"{}\". {}", name, limit.count(), user, consequence));
  };
  // These keep their SQLSTATE in every dialect.
  const auto as_server = [](std::string_view code, const char* message) {
    Error error = make_fatal(code, message);
    error.from_server = true;
    return error;
  };
  switch (over) {
  case TimeOver::ServerIdleSession:
    return as_server(sqlstate::kIdleSessionTimeout,
                     "terminating connection due to idle-session timeout");
  case TimeOver::ServerIdleTransaction:
    return as_server(sqlstate::kIdleInTransactionTimeout,
                     "terminating connection due to idle-in-transaction timeout");
  case TimeOver::ServerTransaction:
    return as_server(sqlstate::kTransactionTimeout,
                     "terminating connection due to transaction timeout");
  case TimeOver::ClientIdle:
    return exceeded(sqlstate::kIdleSessionTimeout, "client_idle_timeout",
                    "client_idle_limit (client_idle_timeout)", limits.client_idle,
                    "The client was idle for longer than this limit.");
  case TimeOver::IdleTransaction:
    return exceeded(
        sqlstate::kIdleInTransactionTimeout, "idle transaction timeout", "idle_transaction_timeout",
        limits.idle_transaction,
        "The client was idle in a transaction for longer than this limit. The transaction is rolled back.");
  case TimeOver::Transaction:
    return exceeded(sqlstate::kTransactionTimeout, "transaction timeout", "transaction_timeout",
                    limits.transaction, "The transaction exceeded this limit and is rolled back.");
  case TimeOver::QueryWaiting:
    return exceeded(sqlstate::kQueryCanceled, "query_timeout", "query_timeout", limits.query,
                    "The query waited longer than this limit for a server connection.");
  default:
    return exceeded(sqlstate::kQueryCanceled, "query timeout", "query_timeout", limits.query,
                    "The query exceeded this limit and is canceled on the server.");
  }
}

} // namespace weir::child

#include "child/state/time_limits.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/check.h"
#include "common/base/sqlstate.h"

namespace weir::child {
namespace {

using std::chrono::seconds;

// Collects verdicts: the first one that is over counts, else the earliest of those to come.
class Judge {
public:
  explicit Judge(Monotonic now) : now_(now) {}
  void limit(TimeOver what, Milliseconds limit, Monotonic since) {
    if (limit.count() <= 0 || verdict_.over != TimeOver::Nothing) return;
    const Monotonic end = since + limit;
    if (end <= now_) {
      verdict_ = {what, now_};
    } else {
      verdict_.next = std::min(verdict_.next, end);
    }
  }
  TimeVerdict verdict() const { return verdict_; }

private:
  Monotonic now_;
  TimeVerdict verdict_;
};

// A limit as its error tells it.
struct Told {
  std::string_view sqlstate;
  std::string_view message;
  std::string_view name;
  seconds limit;
};

Told told(TimeOver over, const TimeLimits& limits) {
  switch (over) {
  case TimeOver::ClientIdle:
    return {sqlstate::kIdleSessionTimeout, "client_idle_timeout",
            "client_idle_limit (client_idle_timeout)", limits.client_idle};
  case TimeOver::IdleTransaction:
    return {sqlstate::kIdleInTransactionTimeout, "idle transaction timeout",
            "idle_transaction_timeout", limits.idle_transaction};
  case TimeOver::Transaction:
    return {sqlstate::kTransactionTimeout, "transaction timeout", "transaction_timeout",
            limits.transaction};
  case TimeOver::QueryWaiting:
    return {sqlstate::kQueryCanceled, "query_timeout", "query_timeout", limits.query};
  default: break;
  }
  return {sqlstate::kQueryCanceled, "query timeout", "query_timeout", limits.query};
}

std::string_view what_happened(TimeOver over) {
  switch (over) {
  case TimeOver::ClientIdle: return "The client was idle for longer than this limit.";
  case TimeOver::IdleTransaction:
    return "The client was idle in a transaction for longer than this limit. The transaction is rolled back.";
  case TimeOver::Transaction: return "The transaction exceeded this limit and is rolled back.";
  case TimeOver::QueryWaiting:
    return "The query waited longer than this limit for a server connection.";
  default: return "The query exceeded this limit and is canceled on the server.";
  }
}

} // namespace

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
  Judge judge(now);
  if (state.phase == Phase::Running) judge.limit(TimeOver::Query, limits.query, state.query_since);
  if (state.phase == Phase::Waiting)
    judge.limit(TimeOver::QueryWaiting, limits.query, state.query_since);
  // A client that waits for its first server connection has no transaction that would hold up
  // anybody.
  if (state.in_transaction || state.phase == Phase::Running)
    judge.limit(TimeOver::Transaction, limits.transaction, state.transaction_since);
  if (state.phase == Phase::Waiting && !state.notified)
    judge.limit(TimeOver::NotifyWaiting, limits.query_notify, state.query_since);
  if ((state.phase == Phase::Idle && state.in_transaction) || state.awaits_sync)
    judge.limit(TimeOver::IdleTransaction, limits.idle_transaction, state.active_at);
  if (state.phase == Phase::Idle)
    judge.limit(TimeOver::ClientIdle, limits.client_idle, state.active_at);
  if (state.phase == Phase::Idle)
    judge.limit(
        state.in_transaction ? TimeOver::ServerIdleTransaction : TimeOver::ServerIdleSession,
        state.in_transaction ? limits.server.idle_in_transaction : limits.server.idle_session,
        state.active_at);
  if (state.in_transaction)
    judge.limit(TimeOver::ServerTransaction, limits.server.transaction, state.transaction_since);
  return judge.verdict();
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
  if (over == TimeOver::ServerIdleSession)
    return make_fatal(sqlstate::kIdleSessionTimeout,
                      "terminating connection due to idle-session timeout");
  if (over == TimeOver::ServerIdleTransaction)
    return make_fatal(sqlstate::kIdleInTransactionTimeout,
                      "terminating connection due to idle-in-transaction timeout");
  if (over == TimeOver::ServerTransaction)
    return make_fatal(sqlstate::kTransactionTimeout,
                      "terminating connection due to transaction timeout");
  const Told what = told(over, limits);
  return make_fatal(what.sqlstate, std::string(what.message),
                    fmt::format("{} is {} s for user \"{}\". {}", what.name, what.limit.count(),
                                user, what_happened(over)));
}

} // namespace weir::child

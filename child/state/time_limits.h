// How long a client may be silent, and how long what it has asked for may take. Pure: moments in, a
// verdict out. The names and their meaning are PgBouncer's (client_idle_timeout is
// client_idle_limit of Pgpool-II, and like that ends clients that have a server connection of their
// own too).
#pragma once

#include <chrono>
#include <optional>
#include <string_view>

#include "child/state/server_timeouts.h"
#include "common/base/clock.h"
#include "common/base/error.h"
#include "common/config/route.h"

namespace weir::child {

// What binds a client of one database and user; 0 is no limit.
struct TimeLimits {
  std::chrono::seconds query_wait{0}; // for a server connection or a primary; kept by whoever waits
  std::chrono::seconds query_notify{0}; // waiting, until the client is told that it waits
  std::chrono::seconds query{0};
  std::chrono::seconds transaction{0};
  std::chrono::seconds idle_transaction{0};
  std::chrono::seconds client_idle{0};
  ServerTimeouts server{};
  bool operator==(const TimeLimits&) const = default;
};

TimeLimits time_limits(const config::Route& route);

// The client as it is at one moment.
struct TimeState {
  // Waiting: for a server, nothing is sent yet
  enum class Phase { Idle, Waiting, Running } phase = Phase::Idle;
  bool in_transaction = false; // as the client was last told
  bool notified = false;       // it knows that it waits
  // A limit does not apply without its start time. A session can be Running without either of
  // these, while pgweir runs a query of its own after the client's.
  std::optional<Monotonic> query_since{};       // of the unanswered request
  std::optional<Monotonic> transaction_since{}; // of its transaction's first request
  Monotonic active_at{};                        // when the client was last heard or answered
  // all of an unfinished batch is answered: to the server that is an idle transaction
  bool awaits_sync = false;
};

enum class TimeOver {
  Nothing,
  NotifyWaiting,
  ClientIdle,
  IdleTransaction,
  Transaction,
  Query,
  QueryWaiting,
  // Of TimeLimits::server.
  ServerIdleSession,
  ServerIdleTransaction,
  ServerTransaction,
};

struct TimeVerdict {
  TimeOver over = TimeOver::Nothing;
  Monotonic next = Monotonic::max(); // when to ask again, if nothing happens till then
};

TimeVerdict judge_time(const TimeState& state, const TimeLimits& limits, Monotonic now);
// The earliest moment at which something that begins at NOW may be over; max if nothing is limited.
Monotonic earliest_end(const TimeLimits& limits, Monotonic now);

// What the client is told, as FATAL (NotifyWaiting: as a notice). The message is PgBouncer's.
Error time_error(TimeOver over, const TimeLimits& limits, std::string_view user);

} // namespace weir::child

// PostgreSQL's own timeouts of a session. pgweir enforces them too, because no server sees all of a
// session's activity. Pure.
#pragma once

#include <array>

#include "child/state/session_state.h"
#include "common/base/clock.h"

namespace weir::child {

// 0 is no limit.
struct ServerTimeouts {
  Milliseconds idle_session{0};
  Milliseconds idle_in_transaction{0};
  Milliseconds transaction{0};
  bool operator==(const ServerTimeouts&) const = default;
};

// The parameters below, with the values of a new connection; empty if the server has none.
using TimeoutDefaults = std::vector<std::string>;
inline constexpr std::array<std::string_view, 5> kTimeoutParameters = {
    "idle_session_timeout", "idle_in_transaction_session_timeout", "transaction_timeout",
    "statement_timeout", "lock_timeout"};

ServerTimeouts server_timeouts(const SessionState& state, const TimeoutDefaults& defaults);
// A connection of the session has shown this idle_in_transaction_session_timeout. Unless the
// session has set it, that is the server's present default. True if `defaults` has changed.
bool adopt_idle_default(const SessionState& state, std::string_view shown,
                        TimeoutDefaults& defaults);
Milliseconds statement_timeout(const SessionState& state, const TimeoutDefaults& defaults);
// The shorter of statement_timeout and lock_timeout, which only the server enforces.
Milliseconds statement_limit(const SessionState& state, const TimeoutDefaults& defaults);

} // namespace weir::child

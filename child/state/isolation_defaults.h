// The modes that a session's transactions get if BEGIN names none.
#pragma once

#include "child/state/login_info.h"
#include "child/state/session_state.h"

namespace weir::child {

struct IsolationDefaults {
  bool unusual = false; // not certainly READ COMMITTED, READ WRITE
  bool serializable = false;
  bool operator==(const IsolationDefaults&) const = default;
};

// A setting whose value is unknown counts as the strictest one.
IsolationDefaults isolation_defaults(const LoginInfo& login, const SessionState& state);

} // namespace weir::child

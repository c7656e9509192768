// Finds a call of pg_cancel_backend() or pg_terminate_backend() with a login ID in a batch. Pure.
#pragma once

#include <optional>
#include <string>

#include "child/protocol/batch.h"
#include "common/base/error.h"
#include "parser/signal_call.h"

namespace weir::child {

struct SignalRequest {
  parser::Signal signal = parser::Signal::Cancel;
  std::uint32_t login_id = 0;
};

// Only BEGIN and SAVEPOINT may precede the call. Any other statement could change the role, fail
// or return rows before the call runs. The batch's statements must be resolved.
std::optional<SignalRequest> find_signal_request(const Batch& batch);

// A query that returns one value, which says whether the current role may signal a session of
// `role`. It applies the rules of PostgreSQL's pg_signal_backend().
std::string signal_permission_sql(parser::Signal signal, std::string_view role);
inline constexpr std::string_view kSignalAllowed = "allowed";
// PostgreSQL's error for that value. Nothing if the signal is allowed, or if the server will reject
// the call itself because the role lacks EXECUTE.
std::optional<Error> signal_denial(parser::Signal signal, std::string_view verdict);

} // namespace weir::child

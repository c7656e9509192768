// Changes one setting of a server with ALTER SYSTEM, and reloads it.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "common/pgclient/server_query.h"

namespace weir::cluster {

// For a statement that needs only a moment.
inline constexpr Milliseconds kStatementLimit{5000};
// The limit for a statement of a task that has a deadline.
inline Milliseconds time_until(Monotonic deadline) {
  return std::max(std::chrono::floor<Milliseconds>(deadline - monotonic_now()), Milliseconds(1));
}

// `name` is a plain identifier. Without a value it is reset. An error has the remedy as its hint.
// The server's processes apply the value shortly after `done`. `limit` is for each statement.
void alter_setting(ServerQuery& server, const std::string& name,
                   const std::optional<std::string>& value, std::function<void(const Status&)> done,
                   Milliseconds limit = kStatementLimit);

} // namespace weir::cluster

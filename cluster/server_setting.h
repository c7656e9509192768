// Changes one setting of a server with ALTER SYSTEM, and reloads it.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "common/pgclient/server_query.h"

namespace weir::cluster {

// For a statement that needs only a moment.
inline constexpr Milliseconds kStatementLimit{5000};

// `name` is a plain identifier. Without a value it is reset. An error has the remedy as its hint.
// The server's processes apply the value shortly after `done`.
void alter_setting(ServerQuery& server, const std::string& name,
                   const std::optional<std::string>& value,
                   std::function<void(const Status&)> done);

// Empty for an error, NULL or a missing cell.
std::string first_row_text(const Result<SqlRows>& rows, std::size_t column = 0);
// 0 if the text is no number.
std::uint64_t lsn_in(std::string_view decimal);

} // namespace weir::cluster

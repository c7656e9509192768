// The check of "pgweir doctor" that pgweir's catalog lookups work. A failure is a warning, because
// pgweir still serves the database (rule 35).
#pragma once

#include <string>
#include <vector>

#include "tools/setup_connection.h"

namespace weir::tools {

// The databases of one server whose catalog is checked. Each takes a login and a large query.
inline constexpr int kMaxCatalogs = 20;

// Runs the lookups as the connection's role, in its database. Prints nothing if they work.
// `consequence` says what pgweir does without them.
void check_catalog(const std::string& label, const SetupConnection& server,
                   std::string_view consequence);

// The first databases of the server that clients may use, without those of a service's provider.
std::vector<std::string> application_databases(const SetupConnection& server);

} // namespace weir::tools

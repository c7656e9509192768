// SHOW POOL_VERSION, and the program version as other commands show it. Pure.
#pragma once

#include <string>
#include <string_view>

#include "common/admin/rowset.h"
#include "common/config/config.h"

namespace weir::admin {

// The release whose console pgweir imitates, as its SHOW VERSION names it.
inline constexpr std::string_view kPgBouncerRelease = "PgBouncer 1.25.2";

// Tools that are written for PgBouncer choose their queries by its version, so this begins with
// one.
std::string pgbouncer_version();
// For SHOW VERSION.
std::string program_version(const config::Config& config);
// The server_version that clients of the console are told.
std::string console_version(const config::Config& config);

// The release of Pgpool-II whose SHOW commands are the model, as programs read "N.N" at its start,
// then pgweir's own.
Rowset show_version();

} // namespace weir::admin

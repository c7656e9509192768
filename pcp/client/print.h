// Answers of a PCP server as the pcp_* commands print them, as Pgpool-II's do: one line a row, or
// with titles. Pure.
#pragma once

#include <string>

#include "common/base/error.h"
#include "common/base/result.h"
#include "pcp/client/client.h"
#include "pcp/client/options.h"

namespace weir::pcp {

// Releases of Pgpool-II send more or fewer fields: all that came are printed. An error: they make
// no sense.
Result<std::string> print_reply(const ClientOptions& options, const Reply& reply);
// For standard error.
std::string print_error(const Error& error);

} // namespace weir::pcp

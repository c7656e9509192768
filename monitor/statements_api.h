// The "statements" object of /api/v1/status. Pure.
#pragma once

#include <boost/json/object.hpp>

#include "common/admin/statement_report.h"
#include "common/config/config.h"

namespace weir::monitor {

// Without http_statement_text, the result has no statement text, and no name of a table or
// function.
boost::json::object statements_api(const admin::StatementReport& report,
                                   const config::Config& config);

} // namespace weir::monitor

// The results of SHOW exactly as PgBouncer and Pgpool-II 4.7 return them, for tools that
// count columns or read them by position. They are derived from pgweir's own results. Pure.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "child/admin/command.h"
#include "child/admin/console_command.h"
#include "child/admin/console_view.h"
#include "common/admin/rowset.h"
#include "common/config/config.h"

namespace weir::admin {

enum class ShowForm : std::uint8_t {
  Extended, // with pgweir's additions
  Exact
};

// The form of PgBouncer's commands, and of SHOW POOL_*, for a client of `database`.
ShowForm pgbouncer_form(const config::Config& config, std::string_view database);
ShowForm pgpool_form(const config::Config& config, std::string_view database);

// A command that the other program lacks has the same result in both forms.
std::vector<Column> pgbouncer_columns(ConsoleShow show, const config::Config& config);
Rowset pgbouncer_rows(ConsoleShow show, ConsoleView view);
Rowset as_pgpool_result(ShowCommand command, Rowset extended);

} // namespace weir::admin

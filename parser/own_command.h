// The statements that pgweir answers itself although PostgreSQL's grammar does not have them: SHOW
// ROUTE 'text', PGPOOL SHOW, SET and RESET, and PostgreSQL 19's WAIT FOR LSN.
#pragma once

#include <optional>
#include <string_view>

#include "parser/facts.h"

namespace weir::parser {

inline constexpr std::string_view kWaitForLsn = "wait for lsn";
inline constexpr std::string_view kWaitForLsnNoThrow = "wait for lsn no_throw";

inline bool waits_for_lsn(const Statement& statement) {
  return statement.kind == StatementKind::PoolShow && statement.identifier.starts_with(kWaitForLsn);
}

// TEXT as a statement of kind PoolShow, if that is all it holds beside blanks, comments and
// semicolons at its end:
//   SHOW ROUTE 'text'   identifier "route", argument the value of any string constant
//   PGPOOL VERB ...     identifier "pgpool", argument "VERB ...", comments and runs of blanks made
//                       one blank
//   SHOW POOL_…         as classify() finds it, for sessions in which a text may not be parsed
//   WAIT FOR LSN 'lsn' [WITH (...)] in the mode standby_replay: identifier kWaitForLsn, or
//                       kWaitForLsnNoThrow; argument the position, which is not checked
// Nothing for all else, and for what the server's scanner might read otherwise if its settings were
// not the usual: with PLAIN_ONLY, a text with a backslash or a byte above 0x7f.
std::optional<Statement> read_own_command(std::string_view text, bool plain_only = false);

// Whether TEXT begins like one: then what an unparsable one is hangs on its literals.
bool begins_own_command(std::string_view text);

} // namespace weir::parser

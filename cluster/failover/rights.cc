#include "cluster/failover/rights.h"

#include <fmt/format.h>

#include "common/base/sql_literal.h"
#include "common/base/sqlstate.h"

namespace weir::cluster {

Result<Rights> rights_in(const Result<SqlRows>& rows) {
  if (!rows) return fail(rows.error());
  const auto is = [&rows](std::size_t column) { return first_row_text(rows, column) == "t"; };
  return Rights{first_row_text(rows), is(1), is(2), is(3), is(4), is(5)};
}

std::string missing_rights(const Rights& rights) {
  const std::string to = double_quoted(rights.user);
  std::string grants;
  if (!rights.promote)
    grants += fmt::format(" GRANT EXECUTE ON FUNCTION pg_promote(boolean, integer) TO {};", to);
  if (!rights.reload)
    grants += fmt::format(" GRANT EXECUTE ON FUNCTION pg_reload_conf() TO {};", to);
  if (!rights.read_settings) grants += fmt::format(" GRANT pg_read_all_settings TO {};", to);
  if (!rights.alter_system)
    grants += fmt::format(
        " GRANT ALTER SYSTEM ON PARAMETER primary_conninfo TO {}; (before PostgreSQL 15: a superuser as recovery_user)",
        to);
  if (!rights.slots) grants += fmt::format(" ALTER ROLE {} REPLICATION;", to);
  if (grants.empty()) return {};
  return fmt::format("if the primary is lost, pgweir cannot {} as {}. Run on the primary:{}",
                     rights.promote ? "point the other standbys to the new primary"
                                    : "promote a standby",
                     to, grants);
}

const char* alter_system_hint(const Error& error, const char* otherwise) {
  return error.sqlstate == sqlstate::kFeatureNotSupported
             ? "set allow_alter_system = on in the server's postgresql.conf and reload it"
             : otherwise;
}

} // namespace weir::cluster

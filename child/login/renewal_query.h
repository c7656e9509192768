// The query with which LoginRenewal asks the primary about many logins at once. Pure.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "child/state/database_target.h"

namespace weir::child {

// Returns a row if the user lacks a privilege for renewal_query().
//
// pg_monitor is not enough. After a reload that has found an error in postgresql.conf, a server
// uses its new pg_hba.conf, but pg_conf_load_time() is unchanged.
inline constexpr std::string_view kLacksRenewalPrivilege =
    "SELECT 'the check user may not read the configuration files' "
    "WHERE NOT (pg_has_role('pg_read_all_settings', 'USAGE') "
    "AND has_function_privilege('pg_hba_file_rules()', 'EXECUTE') "
    "AND has_function_privilege('pg_show_all_file_settings()', 'EXECUTE'))";

// `logins` have the server's names, in ASCII. The query needs the search path of a service
// connection, and returns one row with two values:
//
// 1. The *stamp*, which changes with pg_hba.conf, a reload and a restart. It is NULL if the server
//    may refuse a login for a reason that neither value shows.
// 2. A line for each login: its role_part() if the catalog admits it now, and otherwise empty.
//
// The catalog is evaluated, and not compared with a checksum. A checksum would be the same before
// a GRANT and after its REVOKE, and so would renew a login from the time in between.
std::string renewal_query(std::span<const DatabaseTarget> logins);

} // namespace weir::child

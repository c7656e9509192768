// The privileges with which a role promotes a standby, and points the others to it.
#pragma once

#include <string>

#include "common/pgclient/libpq.h"

namespace weir::cluster {

struct Rights {
  std::string user;
  bool promote = false;       // EXECUTE on pg_promote
  bool reload = false;        // EXECUTE on pg_reload_conf
  bool read_settings = false; // primary_conninfo is not shown to everybody
  bool alter_system = false;  // ALTER SYSTEM SET primary_conninfo
  bool slots = false;         // REPLICATION
};

// Before release 15 only superusers may say ALTER SYSTEM, and there is no
// has_parameter_privilege(): query_to_xml() looks at its text when it runs.
inline constexpr const char* kRightsQuery =
    "SELECT current_user, "
    "pg_catalog.has_function_privilege('pg_catalog.pg_promote(boolean, integer)', 'EXECUTE'), "
    "pg_catalog.has_function_privilege('pg_catalog.pg_reload_conf()', 'EXECUTE'), "
    "pg_catalog.pg_has_role('pg_read_all_settings', 'USAGE') OR r.rolsuper, "
    "r.rolsuper OR (pg_catalog.current_setting('server_version_num')::pg_catalog.int4 >= 150000 AND pg_catalog.query_to_xml("
    "'SELECT pg_catalog.has_parameter_privilege(''primary_conninfo'', ''ALTER SYSTEM'') AS may', true, true, '')::pg_catalog.text LIKE '%true%'), "
    "r.rolsuper OR r.rolreplication FROM pg_catalog.pg_roles r WHERE r.rolname = current_user";
Result<Rights> rights_in(const Result<SqlRows>& rows);

// What is missing and how to grant it; empty: nothing is. Pure.
std::string missing_rights(const Rights& rights);

// The hint for an ALTER SYSTEM that failed with `error`: it names allow_alter_system if that is the
// cause, and is `otherwise` if not.
const char* alter_system_hint(const Error& error, const char* otherwise);

} // namespace weir::cluster

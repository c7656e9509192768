#include "child/state/login_defaults.h"

#include "common/base/sql_literal.h"

namespace weir::child {
LoginChange login_change_of(std::string_view command_tag) {
  const std::string_view tag = command_tag;
  if (tag.empty() || (tag.back() >= '0' && tag.back() <= '9'))
    return LoginChange::None; // a row count
  if (tag == "ALTER ROLE" || tag == "ALTER DATABASE" || tag == "DROP ROLE")
    return LoginChange::Defaults;
  // A new membership can make a role match a stricter line of pg_hba.conf.
  if (tag == "REVOKE" || tag == "REVOKE ROLE" || tag == "GRANT ROLE" || tag == "DROP OWNED" ||
      tag == "REASSIGN OWNED" || tag == "DROP DATABASE" || tag == "DO")
    return LoginChange::Access;
  return tag == "CALL" || tag == "COMMIT PREPARED" ? LoginChange::Indirect : LoginChange::None;
}

std::string fingerprint_of_defaults(std::string_view user) {
  return "(SELECT pg_catalog.concat(r.oid, r.rolsuper, '/', (SELECT pg_catalog.hashtextextended(pg_catalog.string_agg("
         "pg_catalog.concat_ws('/', s.setdatabase, s.setrole, s.setconfig), ',' ORDER BY s.setdatabase, s.setrole), 0) "
         "FROM pg_catalog.pg_db_role_setting s "
         "WHERE (s.setrole OPERATOR(pg_catalog.=) 0 OR s.setrole OPERATOR(pg_catalog.=) r.oid) "
         "AND (s.setdatabase OPERATOR(pg_catalog.=) 0 OR s.setdatabase OPERATOR(pg_catalog.=) d.oid))) "
         "FROM pg_catalog.pg_roles r, pg_catalog.pg_database d "
         "WHERE d.datname OPERATOR(pg_catalog.=) pg_catalog.current_database() AND r.rolname OPERATOR(pg_catalog.=) " +
         sql_literal(user) + ")";
}

std::string ask_fingerprint(std::string_view user) {
  return "SELECT " + fingerprint_of_defaults(user);
}

} // namespace weir::child

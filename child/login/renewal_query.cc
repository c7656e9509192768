#include "child/login/renewal_query.h"

#include <fmt/format.h>

#include "child/login/privilege_check.h"
#include "child/state/login_defaults.h"
#include "common/base/sql_literal.h"

namespace weir::child {
namespace {

// A rule that depends on memberships, DNS, the server's interfaces, an ident server or a map. After
// an error, the file does not show the rules in force.
constexpr std::string_view kIsOpaqueRule =
    "error IS NOT NULL OR database && '{samerole,samegroup}' "
    "OR array_to_string(user_name, ',') ~ '(^|,)[+]' OR (netmask IS NULL AND address <> 'all') "
    "OR auth_method = 'ident' OR array_to_string(options, ',') ~ '(^|,)map='";

// A value that waits for a restart does not stop a reload.
constexpr std::string_view kReloadWouldFail =
    "EXISTS (SELECT FROM pg_show_all_file_settings() WHERE error <> 'setting could not be applied')";

// Any other library may have a hook that refuses logins.
constexpr std::string_view kHasOnlyKnownLibraries =
    "regexp_split_to_array(concat_ws(',', current_setting('shared_preload_libraries'), "
    "current_setting('session_preload_libraries'), current_setting('local_preload_libraries')), "
    "'[ ,\"]+') <@ '{\"\",auth_delay,auto_explain,passwordcheck,pg_prewarm,pg_stat_statements}' "
    "AND NOT EXISTS (SELECT FROM pg_db_role_setting WHERE setconfig::text ~* '_preload_libraries=')";

// -2 marks a database whose DROP was interrupted. Login triggers exist since PostgreSQL 17.
constexpr std::string_view kPlainDatabases =
    "SELECT oid FROM pg_database p WHERE datconnlimit <> -2 "
    "AND (to_jsonb(p) ->> 'dathasloginevt') IS DISTINCT FROM 'true'";

} // namespace

std::string renewal_query(std::span<const DatabaseTarget> logins) {
  std::string databases;
  std::string users;
  for (const DatabaseTarget& login : logins) {
    append_sql_literal(databases += databases.empty() ? "" : ",", login.database);
    append_sql_literal(users += users.empty() ? "" : ",", login.user);
  }
  return fmt::format(
      "SET LOCAL jit = off; WITH plain AS MATERIALIZED ({plain}) SELECT "
      "(SELECT concat_ws(' ', extract(epoch FROM pg_postmaster_start_time()), "
      "extract(epoch FROM pg_conf_load_time()), sum(hashtextextended(h::text, 0))) "
      "FROM pg_hba_file_rules() h HAVING bool_or({opaque}) IS NOT TRUE "
      "AND NOT pg_is_in_recovery() AND NOT {reload_fails} AND {known_libraries}), "
      "(SELECT string_agg(CASE WHEN d.oid IN (SELECT oid FROM plain) AND {admits} "
      "THEN {role_part} ELSE '' END, chr(10) ORDER BY place) "
      "FROM unnest(ARRAY[{databases}]::name[], ARRAY[{users}]::name[]) "
      "WITH ORDINALITY AS login (db, usr, place) "
      "LEFT JOIN pg_database d ON datname = db LEFT JOIN pg_roles r ON rolname = usr)",
      fmt::arg("plain", kPlainDatabases), fmt::arg("opaque", kIsOpaqueRule),
      fmt::arg("reload_fails", kReloadWouldFail),
      fmt::arg("known_libraries", kHasOnlyKnownLibraries),
      fmt::arg("admits", privilege_condition(true)), fmt::arg("role_part", kRolePartSql),
      fmt::arg("databases", databases), fmt::arg("users", users));
}

} // namespace weir::child

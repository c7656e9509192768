// The defaults that ALTER ROLE ... SET and ALTER DATABASE ... SET give a session at its login. A
// server connection keeps them for life, so pgweir compares a *fingerprint* of them. Pure.
//
// - A command tag shows that a statement may have changed them (ServerStatus::login_changes), and
//   a health check notices a change made directly (ServerStatus::role_settings_changes). The next
//   login or DefaultsRefresh then reads the fingerprint on the primary.
// - Each new pooled connection to a streaming cluster reads it too (Connector).
// - If the primary has another one than before, the pool replaces all of its connections. A standby
//   gets new ones only when it has replayed the change, and while its own defaults give the
//   primary's results.
// - Sessions hold older connections for a while, so each uses only those that agree (PoolingPart).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "child/state/login_info.h"

namespace weir::child {

// What a statement may have changed about later logins. Each value includes those before it.
enum class LoginChange : std::uint8_t {
  None,
  Indirect, // it ran code that could change roles, and such statements can be frequent
  Access,   // which roles may log in
  Defaults, // the settings of a new session, or which role has a name
};
LoginChange login_change_of(std::string_view command_tag);

// A SELECT of one text, which changes with the settings of `user` in the connection's database and
// with the role that has the name. Its role_part() is the same on all nodes that have replayed the
// same. The rest covers the server's own defaults, and needs a connection without other settings.
std::string ask_fingerprint(std::string_view user);
std::string_view role_part(std::string_view fingerprint);
// The role_part() for the rows r of pg_roles and d of pg_database.
inline constexpr std::string_view kRolePartSql =
    "pg_catalog.concat(r.oid, r.rolsuper, '/', (SELECT pg_catalog.concat(pg_catalog.hashtextextended(pg_catalog.string_agg("
    "pg_catalog.concat_ws('/', s.setdatabase, s.setrole, s.setconfig), ',' ORDER BY s.setdatabase, s.setrole), 0), "
    "CASE WHEN pg_catalog.bool_or(pg_catalog.strpos(s.setconfig::pg_catalog.text, 'DateStyle=')::pg_catalog.bool) THEN 'D' END) "
    "FROM pg_catalog.pg_db_role_setting s "
    "WHERE (s.setrole OPERATOR(pg_catalog.=) 0 OR s.setrole OPERATOR(pg_catalog.=) r.oid) "
    "AND (s.setdatabase OPERATOR(pg_catalog.=) 0 OR s.setdatabase OPERATOR(pg_catalog.=) d.oid)))";
// Whether the role or database has its own DateStyle.
bool sets_date_style(std::string_view fingerprint);
// Whether the values of kResultParameters differ. A role_part() alone differs from nothing.
bool results_differ(std::string_view first, std::string_view second);

// A hash of a role_part(). 0: unknown.
using DefaultsId = std::uint64_t;
DefaultsId defaults_id(std::string_view fingerprint);
// An unknown one differs from nothing, so that a role that may not read the catalog keeps its
// split.
inline bool defaults_differ(DefaultsId a, DefaultsId b) {
  return a != b && a != 0 && b != 0;
}

// What defaults_query() finds beside the defaults of a new connection.
struct LoginFindings {
  std::string fingerprint;
  int major_version = 0;
};
// SettingsOnly reads no catalog table, so it gives no fingerprint and finds no login trigger.
enum class DefaultsScope : std::uint8_t { All, SettingsOnly };
std::string defaults_query(std::string_view user, DefaultsScope scope = DefaultsScope::All);
// Stores the defaults of `user` in `pair`. A malformed row changes nothing and returns nothing.
std::optional<LoginFindings> read_defaults(const std::vector<std::optional<std::string>>& row,
                                           const std::string& user, PairFacts& pair);

} // namespace weir::child

#include "child/state/login_defaults.h"

#include "child/state/search_path.h"
#include "child/state/server_timeouts.h"
#include "common/base/ascii.h"
#include "common/base/server_defaults.h"
#include "common/base/sql_literal.h"

namespace weir::child {
LoginChange login_change_of(std::string_view tag) {
  if (tag.empty() || is_digit(tag.back())) return LoginChange::None; // a row count
  if (tag == "ALTER ROLE" || tag == "ALTER DATABASE" || tag == "DROP ROLE")
    return LoginChange::Defaults;
  // A new membership can make a role match a stricter line of pg_hba.conf.
  if (tag == "REVOKE" || tag == "REVOKE ROLE" || tag == "GRANT ROLE" || tag == "DROP OWNED" ||
      tag == "REASSIGN OWNED" || tag == "DROP DATABASE" || tag == "DO")
    return LoginChange::Access;
  return tag == "CALL" || tag == "COMMIT PREPARED" ? LoginChange::Indirect : LoginChange::None;
}

namespace {

std::string fingerprint_of_defaults(std::string_view user) {
  return "(SELECT pg_catalog.concat(" + std::string(kRolePartSql) +
         ", '|', pg_catalog.hashtextextended(" + current_values_sql(kResultParameters) +
         ", 0), '|', pg_catalog.hashtextextended(" + current_values_sql(kSessionTimeouts) +
         ", 0)) "
         "FROM pg_catalog.pg_roles r, pg_catalog.pg_database d "
         "WHERE d.datname OPERATOR(pg_catalog.=) pg_catalog.current_database() AND r.rolname OPERATOR(pg_catalog.=) " +
         sql_literal(user) + ")";
}

} // namespace

std::string_view role_part(std::string_view fingerprint) {
  return fingerprint.substr(0, fingerprint.find('|'));
}

bool sets_date_style(std::string_view fingerprint) {
  return role_part(fingerprint).ends_with('D');
}

bool results_differ(std::string_view first, std::string_view second) {
  take_until(first, '|');
  take_until(second, '|');
  return !first.empty() && !second.empty() && take_until(first, '|') != take_until(second, '|');
}

DefaultsId defaults_id(std::string_view fingerprint) {
  return fingerprint.empty() ? 0 : std::hash<std::string_view>()(role_part(fingerprint)) | 1U;
}

std::string ask_fingerprint(std::string_view user) {
  return "SELECT " + fingerprint_of_defaults(user);
}

std::string defaults_query(std::string_view user, DefaultsScope scope) {
  constexpr const char* kHasLoginTrigger =
      "EXISTS (SELECT FROM pg_catalog.pg_event_trigger "
      "WHERE evtevent OPERATOR(pg_catalog.=) 'login' AND evtenabled OPERATOR(pg_catalog.<>) 'D')";
  const bool all = scope == DefaultsScope::All;
  std::string query = "SELECT pg_catalog.current_setting('search_path'), "
                      "pg_catalog.current_setting('default_transaction_isolation'), "
                      "pg_catalog.current_setting('default_transaction_read_only'), "
                      "pg_catalog.current_setting('default_transaction_deferrable'), " +
                      (all ? fingerprint_of_defaults(user) : "NULL") +
                      ", pg_catalog.current_setting('server_version_num'), " +
                      (all ? kHasLoginTrigger : "false");
  for (const std::string_view name : kTimeoutParameters)
    query += ", pg_catalog.current_setting(" + sql_literal(name) + ", true)";
  return query;
}

std::optional<LoginFindings> read_defaults(const std::vector<std::optional<std::string>>& row,
                                           const std::string& user, PairFacts& pair) {
  constexpr std::size_t kFirstTimeout = 7;
  if (row.size() != kFirstTimeout + kTimeoutParameters.size()) return std::nullopt;
  pair.search_path = split_path(row[0].value_or(""), user);
  pair.serializable_default = row[1] == "serializable";
  pair.unusual_isolation = row[1] != "read committed" || row[2] != "off" || row[3] != "off";
  pair.repeatable_default = row[1] == "repeatable read";
  pair.read_only_default = row[2] == "on";
  pair.has_login_trigger = row[6] == "t";
  pair.timeouts.clear();
  for (std::size_t i = kFirstTimeout; i < row.size(); ++i)
    pair.timeouts.push_back(row[i].value_or(""));
  const long version = std::strtol(row[5].value_or("").c_str(), nullptr, 10);
  return LoginFindings{row[4].value_or(""), static_cast<int>(version / 10000)};
}

} // namespace weir::child

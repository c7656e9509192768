#include "cluster/failover/rights.h"

#include <fmt/format.h>

#include <cstddef>
#include <utility>

#include "common/base/log.h"
#include "common/base/session_sql.h"
#include "common/base/sqlstate.h"

namespace weir::cluster {
namespace {

constexpr Milliseconds kLimit{10000};

// Before release 15 only superusers may say ALTER SYSTEM, and there is no
// has_parameter_privilege(): query_to_xml() looks at its text when it runs.
constexpr std::string_view kQuestion =
    "SELECT current_user, "
    "pg_catalog.has_function_privilege('pg_catalog.pg_promote(boolean, integer)', 'EXECUTE'), "
    "pg_catalog.has_function_privilege('pg_catalog.pg_reload_conf()', 'EXECUTE'), "
    "pg_catalog.pg_has_role('pg_read_all_settings', 'USAGE') OR r.rolsuper, "
    "r.rolsuper OR (pg_catalog.current_setting('server_version_num')::pg_catalog.int4 >= 150000 AND pg_catalog.query_to_xml("
    "'SELECT pg_catalog.has_parameter_privilege(''primary_conninfo'', ''ALTER SYSTEM'') AS may', true, true, '')::pg_catalog.text LIKE '%true%'), "
    "r.rolsuper OR r.rolreplication, "
    "EXISTS (SELECT {}), "
    "NOT pg_catalog.pg_is_in_recovery() AND (SELECT reset_val FROM pg_catalog.pg_settings WHERE name = 'default_transaction_read_only') = 'on', "
    "pg_catalog.current_setting('allow_alter_system', true) = 'off' " // null before PostgreSQL 17
    "FROM pg_catalog.pg_roles r WHERE r.rolname = current_user";

} // namespace

std::string rights_query() {
  return fmt::format(kQuestion, kFromPatroniSessions);
}

std::optional<Rights> rights_in(const SqlRows& rows) {
  if (rows.size() != 1 || rows.front().size() != 9) return std::nullopt;
  const SqlRow& row = rows.front();
  const auto is = [&row](std::size_t column) { return row[column] == "t"; };
  return Rights{row[0].value_or(""), is(1), is(2), is(3), is(4), is(5), is(6)};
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

void RightsReporter::look(int node, const ServerLogin& login, bool promotes) {
  Asked& asked = asked_.at(static_cast<std::size_t>(node));
  std::string whom = fmt::format("{}:{} {}", login.address, login.port, login.user);
  if (asked.whom == whom && (asked.promotes || !promotes)) return;
  asked.whom = std::move(whom);
  asked.promotes = promotes;
  asked.query = std::make_unique<ServerQuery>(loop_, login);
  asked.query->ask(rights_query(), kLimit,
                   [this, node](const Result<SqlRows>& rows) { learn(node, rows); });
}

void RightsReporter::look_again(int node, const ServerLogin& login) {
  Asked& asked = asked_.at(static_cast<std::size_t>(node));
  asked.whom.clear();
  look(node, login, asked.promotes);
}

void RightsReporter::learn(int node, const Result<SqlRows>& rows) {
  Asked& asked = asked_.at(static_cast<std::size_t>(node));
  if (first_row_text(rows, 7) == "t")
    reopen(node);
  else
    asked.query->close();
  if (!asked.promotes) return;
  std::string text;
  if (!rows) {
    text = fmt::format("if the primary is lost, pgweir cannot promote node {}: {}", node,
                       rows.error().one_line());
  } else if (const auto rights = rights_in(*rows)) {
    text = missing_rights(*rights);
    if (rights->managed && !std::exchange(managed_, true))
      log::info(
          "node {} is managed by Patroni: pgweir follows its failovers and promotes no standby",
          node);
    if (first_row_text(rows, 8) == "t" && !managed_)
      log::warning("node {} has allow_alter_system = off: pgweir cannot point it to a new primary "
                   "after a failover, or switch over from it; set allow_alter_system = on there",
                   node);
  }
  // Roles are the same on all nodes: once is enough.
  if (!text.empty() && !managed_ && text != said_) log::warning("{}", text);
  if (!text.empty()) said_ = text;
}

// The setting is in effect and may not be in its file any more; where it is, nothing changes.
void RightsReporter::reopen(int node) {
  ServerQuery& query = *asked_.at(static_cast<std::size_t>(node)).query;
  log::info("node {} has default_transaction_read_only = on, possibly left by "
            "an interrupted switchover; reloading its configuration",
            node);
  query.ask(
      "SELECT pg_catalog.pg_reload_conf()", kLimit, [this, node](const Result<SqlRows>& rows) {
        asked_.at(static_cast<std::size_t>(node)).query->close();
        if (!rows)
          log::warning("node {} may reject writes until you run SELECT pg_reload_conf() there: {}",
                       node, rows.error().one_line());
      });
}

} // namespace weir::cluster

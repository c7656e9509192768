#include "child/state/session_findings.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/catalog/catalog_query.h"
#include "common/base/ascii.h"
#include "common/base/sql_literal.h"
#include "common/wire/encode.h"
#include "parser/names.h"

namespace weir::child {
namespace {

// Temporary objects are what DISCARD TEMP would drop: all that depends on the session's own schema.
// A role that is nobody's, or was set back, is 'none'.
constexpr std::string_view kTempQuestion = R"(
SELECT 'role', 'role', pg_catalog.current_setting('role')
UNION ALL SELECT 'temp', '', '' FROM (SELECT FROM pg_catalog.pg_depend d
  WHERE d.refclassid OPERATOR(pg_catalog.=) 'pg_catalog.pg_namespace'::pg_catalog.regclass AND d.refobjid OPERATOR(pg_catalog.=) pg_catalog.pg_my_temp_schema() LIMIT 1) d)";
constexpr std::string_view kTag = "/* pgweir: what is left of the session? */";
constexpr std::string_view kQuestion = R"(
SELECT 'set', s.name, pg_catalog.current_setting(s.name) FROM settings s WHERE s.source OPERATOR(pg_catalog.=) 'session'
UNION ALL SELECT CASE WHEN s.name IS NULL THEN 'own' ELSE 'unset' END, w.name, CASE WHEN s.name IS NULL THEN pg_catalog.current_setting(w.name, true) END
  FROM wanted w LEFT JOIN settings s ON s.key OPERATOR(pg_catalog.=) w.name
  WHERE CASE WHEN s.name IS NULL THEN pg_catalog.strpos(w.name, '.') OPERATOR(pg_catalog.>) 0 ELSE s.source OPERATOR(pg_catalog.<>) 'session' END
UNION ALL SELECT 'user', 'session_authorization', CASE WHEN session_user OPERATOR(pg_catalog.<>) u.name THEN session_user::pg_catalog.text END FROM login u
UNION ALL SELECT 'privileged', s.name, '' FROM settings s WHERE s.source OPERATOR(pg_catalog.=) 'session' AND s.context OPERATOR(pg_catalog.=) 'superuser'
  AND NOT EXISTS (SELECT FROM pg_catalog.pg_roles r, login u WHERE r.rolname OPERATOR(pg_catalog.=) u.name AND r.rolsuper AND u.replays)
UNION ALL SELECT 'lock', '', '' WHERE EXISTS (SELECT FROM pg_catalog.pg_locks l WHERE l.locktype OPERATOR(pg_catalog.=) 'advisory' AND l.pid OPERATOR(pg_catalog.=) pg_catalog.pg_backend_pid())
UNION ALL SELECT 'listen', '', '' WHERE EXISTS (SELECT FROM pg_catalog.pg_listening_channels())
UNION ALL SELECT 'cursor', '', '' WHERE EXISTS (SELECT FROM pg_catalog.pg_cursors c WHERE c.is_holdable)
UNION ALL SELECT 'prepared', p.name, '' FROM pg_catalog.pg_prepared_statements p WHERE p.from_sql)";

constexpr std::string_view kLimit = "statement_timeout";
// Until the Sync. The values of a row are found out from left to right.
constexpr std::string_view kLift =
    "SELECT 'lifted', 'statement_timeout', pg_catalog.current_setting('statement_timeout'), pg_catalog.set_config('statement_timeout', '0', true)";

std::string findings_query(std::span<const std::string> parameters, std::string_view user,
                           bool settings, bool replays_as_login = true) {
  std::vector<std::string> names;
  for (const std::string& name : parameters) names.push_back(sql_literal(name));
  return fmt::format(
      "{} WITH login (replays, name) AS (SELECT {}, {}::pg_catalog.name::pg_catalog.text), "
      "wanted (name) AS (SELECT * FROM pg_catalog.unnest(ARRAY[{}]::pg_catalog.text[])), "
      // Once for both that use it: it is the dearest part.
      "settings (key, name, source, context) AS (SELECT pg_catalog.lower(s.name), s.name, "
      "s.source, s.context FROM pg_catalog.pg_settings s{}){} UNION ALL{}",
      kTag, replays_as_login, sql_literal(user), fmt::join(names, ", "),
      settings ? "" : " WHERE false", kQuestion, kTempQuestion);
}

} // namespace

std::string ask_pins(std::string_view user) {
  return wire::query_message(findings_query({}, user, false));
}

std::string ask_baseline(std::span<const std::string> parameters, std::string_view user) {
  return wire::query_message(findings_query(parameters, user, true, false));
}

std::string ask_setting_names() {
  std::string messages;
  wire::encode_run(messages, lb::local_catalog_settings());
  wire::encode_run(messages, lb::setting_names_query());
  return wire::end_runs(std::move(messages));
}

std::string ask_temp_objects() {
  return wire::query_message(std::string(kTag).append(kTempQuestion));
}

std::string ask_findings(std::span<const std::string> parameters, std::string_view user,
                         Limit limit) {
  const std::string text = findings_query(parameters, user, true);
  if (limit == Limit::AsItIs) return wire::query_message(text);
  std::string out;
  for (const std::string_view sql : {kLift, std::string_view(text)}) wire::encode_run(out, sql);
  return wire::end_runs(std::move(out));
}

std::optional<Findings>
parse_findings(const std::vector<std::vector<std::optional<std::string>>>& rows) {
  Findings found;
  bool whole = false;
  const bool lifted = !rows.empty() && rows.front().size() == 4 && rows.front()[0] == "lifted";
  if (lifted) found.parameters.push_back({std::string(kLimit), rows.front()[2]});
  for (const auto& row : std::span(rows).subspan(lifted ? 1 : 0)) {
    if (row.size() != 3 || !row[0] || !row[1]) return std::nullopt;
    const std::string& kind = *row[0];
    std::string name = lower(*row[1]);
    if (lifted && name == kLimit) continue; // as it is for the question
    if (kind == "set" || kind == "own" || kind == "unset" || kind == "user") {
      found.parameters.push_back({std::move(name), row[2]});
    } else if (kind == "role") {
      if (!row[2]) return std::nullopt;
      found.parameters.push_back({std::move(name), *row[2] != "none" ? row[2] : std::nullopt});
      whole = true; // it is there in any case
    } else if (kind == "privileged") {
      found.privileged.push_back(std::move(name));
    } else if (kind == "temp") {
      found.temp_objects = true;
    } else if (kind == "lock") {
      found.session_locks = true;
    } else if (kind == "listen") {
      found.listens = true;
    } else if (kind == "cursor") {
      found.hold_cursors = true;
    } else if (kind == "prepared") {
      found.prepared.push_back(*row[1]);
    } else {
      return std::nullopt;
    }
  }
  return whole ? std::optional<Findings>(std::move(found)) : std::nullopt;
}

} // namespace weir::child

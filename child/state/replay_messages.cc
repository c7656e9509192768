#include "child/state/replay_messages.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/ascii.h"
#include "common/base/sql_literal.h"
#include "common/wire/encode.h"
#include "parser/names.h"

namespace weir::child {
namespace {

// Until the Sync, or what is set behind it.
constexpr std::string_view kNoLimit =
    "SELECT pg_catalog.set_config('statement_timeout', '0', true)";

void restore(std::string& out, const SessionState::Parameters& parameters, bool local) {
  if (parameters.empty()) return;
  std::string sql = "SELECT pg_catalog.set_config(p.n, p.v, ";
  sql += local ? "true" : "false";
  sql += ") FROM (VALUES ";
  std::vector<std::optional<std::string_view>> values;
  for (const auto& [name, value] : parameters) {
    if (!values.empty()) sql += ", ";
    sql += "($" + std::to_string(values.size() + 1) + "::pg_catalog.text, $" +
           std::to_string(values.size() + 2) + "::pg_catalog.text)";
    values.emplace_back(name);
    values.emplace_back(value);
  }
  // Parameters of applications ("app.user") are not in pg_settings; RESET makes them empty.
  sql +=
      ") AS p(n, v) LEFT JOIN pg_catalog.pg_settings AS s ON pg_catalog.lower(s.name) OPERATOR(pg_catalog.=) p.n "
      "WHERE CASE WHEN p.n OPERATOR(pg_catalog.=) 'role' THEN pg_catalog.current_setting(p.n) OPERATOR(pg_catalog.=) 'none' "
      "WHEN p.n OPERATOR(pg_catalog.=) 'session_authorization' THEN pg_catalog.current_setting(p.n) OPERATOR(pg_catalog.<>) p.v "
      "WHEN s.name IS NULL THEN coalesce(pg_catalog.current_setting(p.n, true), '') OPERATOR(pg_catalog.=) '' "
      "ELSE s.source OPERATOR(pg_catalog.<>) 'session' END";
  wire::encode_run(out, sql, values);
}

// What may end the statements behind it: set last, and those in front must not be ended by what
// somebody else has set.
bool is_limit(std::string_view parameter) {
  return parameter == "statement_timeout" || parameter == "transaction_timeout";
}
bool names_limit(std::string_view statement) {
  const std::string text = lower(statement);
  return text.find("statement_timeout") != std::string::npos ||
         text.find("transaction_timeout") != std::string::npos;
}

void set_all(std::string& out, const SessionState::Parameters& parameters, bool limits) {
  std::string sql = "SELECT ";
  std::vector<std::optional<std::string_view>> values;
  for (const auto& [name, value] : parameters) {
    if (is_limit(name) != limits) continue;
    if (!values.empty()) sql += ", ";
    sql += "pg_catalog.set_config($" + std::to_string(values.size() + 1) + ", $" +
           std::to_string(values.size() + 2) + ", false)";
    values.emplace_back(name);
    values.emplace_back(value);
  }
  if (!values.empty()) wire::encode_run(out, sql, values);
}

// SET takes each of their values for one name (GUC_LIST_QUOTE in PostgreSQL's table of parameters).
bool is_list_of_names(std::string_view parameter) {
  return parameter == "search_path" || parameter == "temp_tablespaces" ||
         parameter.ends_with("_preload_libraries");
}

bool add_sets(std::string& out, std::string_view verb, const SessionState::Parameters& parameters) {
  for (const auto& [name, value] : parameters) {
    if (is_list_of_names(name)) return false;
    wire::encode_run(out, std::string(verb) + double_quoted(name) + " TO " + sql_literal(value));
  }
  return true;
}

void add_settings(std::string& out, const Replay& replay) {
  const bool limits =
      std::ranges::any_of(replay.statements, names_limit) ||
      std::ranges::any_of(replay.parameters, [](auto& one) { return is_limit(one.first); });
  // Either of these removes a statement_timeout that could end the statements behind it.
  if (replay.reset_all) {
    wire::encode_run(out, "RESET ALL");
  } else if (limits) {
    wire::encode_run(out, kNoLimit);
  }
  if (replay.reset_identity) {
    wire::encode_run(out, "RESET SESSION AUTHORIZATION");
    wire::encode_run(out, "RESET ROLE");
  }
  for (const std::string& statement : replay.baseline) wire::encode_run(out, statement);
  set_all(out, replay.parameters, false);
  for (const std::string& statement : replay.statements) {
    if (!limits || !names_limit(statement)) wire::encode_run(out, statement);
  }
  if (limits) {
    set_all(out, replay.parameters, true);
    for (const std::string& statement : replay.statements) {
      if (names_limit(statement)) wire::encode_run(out, statement);
    }
  }
}

} // namespace

ReplayMessages replay_messages(const Replay& replay) {
  ReplayMessages messages;
  if (replay.discard_all) {
    wire::encode_query(messages.bytes, "DISCARD ALL");
    ++messages.ready;
    messages.discards = true;
  }
  const std::size_t before = messages.bytes.size();
  add_settings(messages.bytes, replay);
  if (messages.bytes.size() > before) {
    messages.bytes = wire::end_runs(std::move(messages.bytes));
    ++messages.ready;
  }
  return messages;
}

std::string prelude_messages(const Replay& replay, PreludeCommit commit) {
  std::string out;
  add_settings(out, replay);
  if (commit == PreludeCommit::BeforeBatch) {
    // Without a Sync only a block can be committed quietly. It begins last, so that a refusal
    // leaves none open.
    wire::encode_run(out, "START TRANSACTION");
    wire::encode_run(out, "END");
  }
  wire::encode_close(out, 'S', "");
  return out;
}

std::string restore_messages(const SessionState::Parameters& parameters,
                             const SessionState::Parameters& local) {
  std::string out;
  restore(out, parameters, false);
  restore(out, local, true);
  return wire::end_runs(std::move(out));
}

std::string restore_by_set(const SessionState::Parameters& parameters,
                           const SessionState::Parameters& local) {
  std::string out;
  if (!add_sets(out, "SET SESSION ", parameters) || !add_sets(out, "SET LOCAL ", local)) return {};
  return wire::end_runs(std::move(out));
}

} // namespace weir::child

#include "child/state/parse_settings.h"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <iterator>
#include <utility>

#include "common/base/sql_literal.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

// A server looks at search_path again whenever it has changed, but refuses the statement if its
// result has other columns then. First the encoding, in which the others are read; and an
// authorization takes back the role.
constexpr std::string_view kSettings[] = {"client_encoding",
                                          "array_nulls",
                                          "backslash_quote",
                                          "datestyle",
                                          "default_text_search_config",
                                          "intervalstyle",
                                          "lc_monetary",
                                          "session_authorization",
                                          "role",
                                          "search_path",
                                          "standard_conforming_strings",
                                          "timezone",
                                          "transform_null_equals",
                                          "xmloption"};

// ... of which these tell what names mean and who may use it.
constexpr std::string_view kOfNames[] = {"default_text_search_config", "session_authorization",
                                         "role", "search_path"};

} // namespace

std::optional<std::string> settings_for_parse(const SessionState& state) {
  std::string settings;
  for (const std::string_view name : kSettings) {
    const SessionState::Current now = state.current(name);
    if (!now.known) return std::nullopt;
    if (now.value) ((((settings += name) += '=') += *now.value) += '\n');
  }
  return settings;
}

std::string ask_settings_for_parse() {
  return fmt::format("SELECT pg_catalog.current_setting('{}')",
                     fmt::join(kSettings, "'), pg_catalog.current_setting('"));
}

std::optional<std::string>
settings_of_rows(const std::vector<std::vector<std::optional<std::string>>>& rows) {
  if (rows.size() != 1 || rows.front().size() != std::size(kSettings)) return std::nullopt;
  std::string settings;
  for (std::size_t i = 0; i < std::size(kSettings); ++i) {
    if (!rows.front()[i]) return std::nullopt;
    (((settings += kSettings[i]) += '=') += *rows.front()[i]) += '\n';
  }
  return settings;
}

std::string as_then(std::string_view messages, std::string_view then, bool in_block,
                    bool names_as_now) {
  std::string out;
  if (in_block) wire::encode_run(out, "SAVEPOINT pgweir_prepares");
  for (const std::string_view name : kSettings) {
    if (names_as_now && std::ranges::find(kOfNames, name) != std::end(kOfNames)) continue;
    const std::string line = std::string(name) + '=';
    std::size_t at = then.starts_with(line) ? 0 : then.find('\n' + line);
    if (at == std::string_view::npos) {
      wire::encode_run(out, "SET LOCAL \"" + std::string(name) + "\" TO DEFAULT");
      continue;
    }
    at = then.find('=', at) + 1;
    wire::encode_run(out, "SELECT pg_catalog.set_config(" + sql_literal(name) + ", " +
                              sql_literal(then.substr(at, then.find('\n', at) - at)) + ", true)");
  }
  out += messages;
  if (in_block) {
    wire::encode_run(out, "ROLLBACK TO pgweir_prepares");
    wire::encode_run(out, "RELEASE pgweir_prepares");
  }
  return wire::end_runs(std::move(out));
}

bool is_parse_setting(std::string_view parameter) {
  return std::find(std::begin(kSettings), std::end(kSettings), parameter) != std::end(kSettings);
}

bool may_change_parse_settings(const parser::StatementFacts& facts, bool in_local) {
  return std::ranges::any_of(facts.statements, [in_local](const parser::Statement& statement) {
    using enum parser::StatementKind;
    switch (statement.kind) {
    case Begin:
    case Savepoint:
    case Release:
    case SetTransaction: return false;
    case Commit: return in_local;
    case Set: return statement.opaque_effects || is_parse_setting(statement.identifier);
    case Select:
    case Insert:
    case Update:
    case Delete:
      return statement.opaque_effects || statement.creates_temp || !statement.functions.empty() ||
             !statement.possible_calls.empty();
    default: return true;
    }
  });
}

} // namespace weir::child

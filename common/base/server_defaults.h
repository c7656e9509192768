// The parameters whose server-wide defaults change the result of a statement. ALTER SYSTEM and
// postgresql.conf are not replicated, so they can change and can differ between nodes. Pure.
#pragma once

#include <array>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/text.h"

namespace weir {

inline constexpr std::array<std::string_view, 22> kResultParameters = {
    "default_transaction_isolation",
    "TimeZone",
    "DateStyle",
    "IntervalStyle",
    "standard_conforming_strings",
    "bytea_output",
    "extra_float_digits",
    "default_text_search_config",
    "lc_monetary",
    "lc_numeric",
    "lc_time",
    "search_path",
    "array_nulls",
    "transform_null_equals",
    "timezone_abbreviations",
    "xmlbinary",
    "xmloption",
    "row_security",
    "backslash_quote",
    "quote_all_identifiers",
    "gin_fuzzy_search_limit",
    "client_encoding"};

// pgweir enforces these itself, so it must notice a change too. They may differ between nodes.
inline constexpr std::array<std::string_view, 3> kSessionTimeouts = {
    "idle_in_transaction_session_timeout", "idle_session_timeout", "transaction_timeout"};

// An SQL expression for the values of `names`, one on each line. A server may lack some.
inline std::string current_values_sql(std::span<const std::string_view> names) {
  std::string sql = "pg_catalog.concat_ws(pg_catalog.chr(10)";
  for (const std::string_view name : names)
    sql.append(", pg_catalog.current_setting('").append(name).append("', true)");
  return sql + ')';
}

// Compares the defaults of two servers, and returns the names of those that change results and
// differ. Each text has these lines, and may be cut off:
//
//   the values of kResultParameters, and of kSessionTimeouts
//   a hash of all custom parameters; empty if the role may not read the configuration files
//   NAME=HASH for each of those
//
// An empty text is unknown, and differs from nothing.
inline std::vector<std::string_view> different_defaults(std::string_view first,
                                                        std::string_view second) {
  std::vector<std::string_view> names;
  if (first.empty() || second.empty()) return names;
  for (const std::string_view name : kResultParameters) {
    if (take_until(first, '\n') != take_until(second, '\n')) names.push_back(name);
  }
  for (std::size_t i = 0; i < kSessionTimeouts.size(); ++i) {
    take_until(first, '\n');
    take_until(second, '\n');
  }
  const std::string_view first_hash = take_until(first, '\n');
  const std::string_view second_hash = take_until(second, '\n');
  if (first_hash.empty() || second_hash.empty() || first_hash == second_hash) return names;
  std::map<std::string_view, int> lines;
  for (std::string_view text : {first, second}) {
    while (text.find('\n') != text.npos) ++lines[take_until(text, '\n')];
  }
  const std::size_t built_in = names.size();
  for (const auto& [line, count] : lines) {
    const std::string_view name = line.substr(0, line.find('='));
    if (count == 1 && (names.empty() || names.back() != name)) names.push_back(name);
  }
  if (names.size() == built_in) names.emplace_back("a custom parameter");
  return names;
}

} // namespace weir

// The parameters whose server-wide defaults change the result of a statement. ALTER SYSTEM and
// postgresql.conf are not replicated, so they can change and can differ between nodes. Pure.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/text.h"

namespace weir {

inline constexpr std::array<std::string_view, 12> kResultParameters = {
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
    "search_path"};

// pgweir enforces these itself, so it must notice a change too. They may differ between nodes.
inline constexpr std::array<std::string_view, 3> kSessionTimeouts = {
    "idle_in_transaction_session_timeout", "idle_session_timeout", "transaction_timeout"};

// An SQL expression for the values of both lists, one on each line. Older servers lack the last.
inline std::string server_defaults_sql() {
  std::string sql = "pg_catalog.concat_ws(pg_catalog.chr(10)";
  for (const std::string_view name : kResultParameters)
    sql.append(", pg_catalog.current_setting('").append(name).append("')");
  for (const std::string_view name : kSessionTimeouts)
    sql.append(", pg_catalog.current_setting('").append(name).append("', true)");
  return sql + ')';
}

struct DifferentDefault {
  std::string_view parameter;
  std::string_view first;
  std::string_view second;
};
// Compares kResultParameters in two such lists of values. An empty one is unknown, and differs from
// nothing.
inline std::optional<DifferentDefault> find_different_default(std::string_view first,
                                                              std::string_view second) {
  if (first.empty() || second.empty()) return std::nullopt;
  for (const std::string_view parameter : kResultParameters) {
    const DifferentDefault values{parameter, take_until(first, '\n'), take_until(second, '\n')};
    if (values.first != values.second) return values;
  }
  return std::nullopt;
}

} // namespace weir

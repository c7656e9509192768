// Columns and rows of an answer of pgweir's own, before any encoding. Values are text as a server
// would print them; a number's text is what its type allows.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

namespace weir::admin {

// The types in use, by the ids that every server has for them.
inline constexpr std::uint32_t kText = 25;
inline constexpr std::uint32_t kInt4 = 23;
inline constexpr std::uint32_t kInt8 = 20;
inline constexpr std::uint32_t kFloat8 = 701;
inline constexpr std::uint32_t kNumeric = 1700; // whole numbers only

struct Column {
  std::string name;
  std::uint32_t type = kText;
};

using Row = std::vector<std::optional<std::string>>; // as many values as the rowset has columns

// An integer is shown in decimal, and a bool as 1 or 0.
template <typename Value> Row::value_type to_cell(const Value& value) {
  if constexpr (std::is_integral_v<Value>) {
    return std::to_string(value);
  } else {
    return Row::value_type(value);
  }
}
template <typename... Values> Row to_row(const Values&... values) {
  return Row{to_cell(values)...};
}
inline std::optional<std::string> number_or_null(std::int64_t value) {
  return value >= 0 ? std::optional(std::to_string(value)) : std::nullopt;
}

struct Rowset {
  std::vector<Column> columns;
  std::vector<Row> rows;

  void add(const auto&... values) { rows.push_back(to_row(values...)); }
};

} // namespace weir::admin

#include "child/admin/projection.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/text.h"

namespace weir::admin {
namespace {

std::size_t column_index(const Rowset& result, std::string_view name) {
  const auto found = std::ranges::find(result.columns, name, &Column::name);
  WEIR_CHECK(found != result.columns.end());
  return static_cast<std::size_t>(found - result.columns.begin());
}

} // namespace

bool is_listed(std::string_view names, std::string_view name) {
  while (!names.empty()) {
    if (take_until(names, ' ') == name) return true;
  }
  return false;
}

Rowset project(Rowset result, std::string_view names) {
  std::vector<std::size_t> indexes;
  while (!names.empty()) indexes.push_back(column_index(result, take_until(names, ' ')));
  const auto select = [&indexes](auto& all) {
    std::remove_reference_t<decltype(all)> selected;
    selected.reserve(indexes.size());
    for (const std::size_t index : indexes) selected.push_back(std::move(all[index]));
    all = std::move(selected);
  };
  select(result.columns);
  for (Row& row : result.rows) select(row);
  return result;
}

Row::value_type& cell_of(const Rowset& result, Row& row, std::string_view name) {
  return row[column_index(result, name)];
}

} // namespace weir::admin

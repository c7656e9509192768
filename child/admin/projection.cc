#include "child/admin/projection.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace weir::admin {
namespace {

std::size_t column_index(const Rowset& result, std::string_view name) {
  const auto found = std::ranges::find(result.columns, name, &Column::name);
  WEIR_CHECK(found != result.columns.end());
  return static_cast<std::size_t>(found - result.columns.begin());
}

} // namespace

std::vector<std::string> names_before(const Rowset& result, std::string_view first_left_out) {
  std::vector<std::string> names(first_left_out.empty() ? result.columns.size()
                                                        : column_index(result, first_left_out));
  for (std::size_t i = 0; i < names.size(); ++i) names[i] = result.columns[i].name;
  return names;
}

Rowset project(Rowset result, const std::vector<std::string>& names) {
  std::vector<std::size_t> indexes(names.size());
  for (std::size_t i = 0; i < names.size(); ++i) indexes[i] = column_index(result, names[i]);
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

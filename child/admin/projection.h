// Selects columns and rows of a result by name. Pure.
#pragma once

#include <string_view>
#include <vector>

#include "common/admin/rowset.h"

namespace weir::admin {

// Lists of names are separated by spaces.
bool is_listed(std::string_view names, std::string_view name);

// The columns in `names`, in that order. The result must have each of them.
Rowset project(Rowset result, std::string_view names);

// The value of `row` in the column `name`, which `result` must have.
Row::value_type& cell_of(const Rowset& result, Row& row, std::string_view name);

} // namespace weir::admin

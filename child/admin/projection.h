// Selects columns and rows of a result by name. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/admin/rowset.h"

namespace weir::admin {

// The names of the columns before `first_left_out`, which the result must have. All if it is empty.
std::vector<std::string> names_before(const Rowset& result, std::string_view first_left_out);

// The columns in `names`, in that order. The result must have each of them.
Rowset project(Rowset result, const std::vector<std::string>& names);

// The value of `row` in the column `name`, which `result` must have.
Row::value_type& cell_of(const Rowset& result, Row& row, std::string_view name);

} // namespace weir::admin

// set_config() with bound parameters.
#pragma once

#include <span>
#include <vector>

#include "parser/facts.h"

namespace weir::parser {

using BoundValue = std::optional<std::string_view>; // nothing for NULL

// Makes `sets` the changes of the statement's bound_sets, and reuses its memory. False if
// bind_set_config() returns nothing.
bool bind_changes(const Statement& select, std::span<const BoundValue> values,
                  std::vector<SetChange>& sets);

// The statement as if the values of its bound_sets were constants. Nothing if a value is missing or
// the result would not be as plain as SET.
std::optional<Statement> bind_set_config(const Statement& select,
                                         std::span<const BoundValue> values);

} // namespace weir::parser

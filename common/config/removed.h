// The parameters and values that pgweir once had and has deleted. A line that asks for the behavior
// that remains still loads; any other is an error that names the replacement. Pure.
#pragma once

#include <optional>
#include <string_view>

#include "common/base/result.h"
#include "common/config/config.h"

namespace weir::config {

// Whether `name`, or one of its values, was deleted.
bool has_removed_values(std::string_view name);

// Success if the line `name = value` is to be ignored, and an error if it asks for something that
// was deleted. Nothing if the line is to be read as usual.
std::optional<Status> check_removed(std::string_view name, std::string_view value,
                                    Dialect dialect = Dialect::Native);

} // namespace weir::config

// [databases], [users], [pools], [tenants], [peers]: name = key=value key=value, values bare or in
// single quotes.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/config/section_settings.h"

namespace weir::config {

// Fails if there is no such section, and names those that there are.
Status check_section(std::string_view name);

// The settings of the line `name = text`.
Result<SettingPairs> parse_section_entry(const std::string& name, std::string_view text);

} // namespace weir::config

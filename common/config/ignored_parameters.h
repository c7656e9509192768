// The parameters that are accepted but have no effect, for the manual.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace weir::config {

struct IgnoredParameters {
  std::string_view reason;
  std::vector<std::string> names;
};

// One entry for each reason, in the order of the parameter table. The names include aliases.
std::vector<IgnoredParameters> ignored_parameters();

} // namespace weir::config

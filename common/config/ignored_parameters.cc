#include "common/config/ignored_parameters.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/config/indexed.h"
#include "common/config/parameter.h"
#include "common/config/units.h"

namespace weir::config {

std::vector<IgnoredParameters> ignored_parameters() {
  std::vector<IgnoredParameters> list;
  const auto add = [&list](std::string name, std::string_view reason) {
    auto group = std::ranges::find(list, reason, &IgnoredParameters::reason);
    if (group == list.end()) group = list.insert(group, {reason, {}});
    group->names.push_back(std::move(name));
  };
  for (const Parameter& parameter : parameters()) {
    if (parameter.effect == Effect::Now) continue;
    add(std::string(parameter.name), parameter.documentation);
    for (const std::string& alias : split_list(parameter.aliases, ','))
      add(alias.substr(0, alias.find(':')), parameter.documentation);
  }
  for (const NumberedParameter& numbered : numbered_parameters()) {
    if (numbered.part == NumberedParameter::Part::Retired)
      add(fmt::format("{}N", numbered.name), numbered.documentation);
  }
  return list;
}

} // namespace weir::config

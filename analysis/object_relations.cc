#include "analysis/object_relations.h"

#include "common/base/ascii.h"
#include "common/config/syntax/object_pair.h"

namespace weir::lb {
namespace {

std::string name_of(std::string_view side) {
  const bool function = side.ends_with("()");
  if (function) side.remove_suffix(2);
  if (const auto dot = side.rfind('.'); dot != std::string_view::npos) side.remove_prefix(dot + 1);
  return adaptive_name(side, function);
}

} // namespace

std::string adaptive_name(std::string_view name, bool function) {
  std::string out = lower(name);
  if (function) out += "()";
  return out;
}

ObjectRelations::ObjectRelations(const std::vector<std::string>& entries) {
  for (const std::string& text : entries) {
    const auto [object, dependent] = config::parse_object_pair(text).value();
    objects_.insert(name_of(dependent));
    dependents_[name_of(object)].push_back(name_of(dependent));
  }
}

std::span<const std::string> ObjectRelations::dependents(std::string_view name) const {
  const auto it = dependents_.find(name);
  return it != dependents_.end() ? it->second : std::span<const std::string>();
}

} // namespace weir::lb

#include "lb/redirect.h"

#include <cstddef>
#include <utility>

#include "common/base/check.h"

namespace weir::lb {
namespace {

std::vector<config::RedirectEntry> entries_of(const std::vector<std::string>& texts) {
  std::vector<config::RedirectEntry> entries;
  for (const std::string& text : texts) {
    Result<config::RedirectEntry> entry = config::parse_redirect(text);
    WEIR_CHECK(entry.has_value());
    entries.push_back(std::move(*entry));
  }
  return entries;
}

bool holds(const NodeSet& nodes, int node) {
  return node >= 0 && static_cast<std::size_t>(node) < nodes.size() &&
         nodes.test(static_cast<std::size_t>(node));
}

NodeSet without(NodeSet nodes, int node) {
  if (holds(nodes, node)) nodes.reset(static_cast<std::size_t>(node));
  return nodes;
}

// One of SOME, and if there are none the node INSTEAD where it is allowed.
RedirectChoice one_of(const NodeSet& some, int instead, const NodeSet& allowed) {
  if (some.none() && holds(allowed, instead)) return {instead, {}};
  return {-1, some};
}

} // namespace

RedirectLists::RedirectLists(const config::Config& config)
    : app_names_(entries_of(config.app_name_redirect_preference_list)),
      databases_(entries_of(config.database_redirect_preference_list)),
      users_(entries_of(config.user_redirect_preference_list)) {}

Redirect RedirectLists::find(std::string_view app_name, std::string_view database,
                             std::string_view user) const {
  for (const auto& [list, name] : {std::pair(&app_names_, app_name),
                                   std::pair(&databases_, database), std::pair(&users_, user)}) {
    if (list == &app_names_ && name.empty()) continue;
    for (const config::RedirectEntry& entry : *list) {
      if (entry.pattern.matches(name)) return entry.redirect;
    }
  }
  return {};
}

RedirectChoice apply_redirect(const Redirect& redirect, double unit, int primary,
                              const NodeSet& allowed) {
  const bool counts = unit < redirect.ratio;
  const NodeSet standbys = without(allowed, primary);
  switch (redirect.to) {
  case Redirect::To::None: break;
  case Redirect::To::Primary:
    return one_of(counts && holds(allowed, primary) ? NodeSet{} : standbys, primary, allowed);
  case Redirect::To::Standby:
    return one_of(counts || !holds(allowed, primary) ? standbys : NodeSet{}, primary, allowed);
  case Redirect::To::Node:
    if (counts && holds(allowed, redirect.node)) return {redirect.node, {}};
    return one_of(without(allowed, redirect.node), redirect.node, allowed);
  }
  return {-1, allowed};
}

} // namespace weir::lb

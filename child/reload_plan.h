// What a new configuration makes outdated in a child, beside the changes of its routes. Pure.
#pragma once

#include <algorithm>

#include "common/config/diff.h"
#include "common/config/route.h"

namespace weir::child {

struct ReloadPlan {
  bool checks_logins = false;  // the old verdicts still count for login_cache_grace
  bool forgets_logins = false; // verdicts and the service connections of [databases] entries
  bool discards_results = false;
  bool discards_catalog = false;
};

// `from_files`: not a console SET or a discovery. Operators also reload to apply what they have
// changed on the servers.
inline ReloadPlan plan_reload(const config::Config& before, const config::Config& after,
                              bool from_files) {
  const auto server_of = [](const config::Config& config, const std::string& name) {
    const auto route = config::database_route(config, name);
    return route ? route->fingerprint() : 0;
  };
  const auto has_moved = [&](const auto& entry) {
    return server_of(before, entry.first) != server_of(after, entry.first);
  };
  const auto is_new_and_moved = [&](const auto& entry) {
    return !before.settings.databases.contains(entry.first) && has_moved(entry);
  };
  const bool entries_have_moved = std::ranges::any_of(before.settings.databases, has_moved) ||
                                  std::ranges::any_of(after.settings.databases, is_new_and_moved);
  const bool tracks_other_writes =
      config::caches_results(before) != config::caches_results(after) ||
      config::differs_in("Load balancing", before, after);
  return {.checks_logins = from_files,
          .forgets_logins = entries_have_moved,
          .discards_results =
              from_files || tracks_other_writes || config::differs_in("Query cache", before, after),
          .discards_catalog =
              before.session_safe_function_list != after.session_safe_function_list};
}

} // namespace weir::child

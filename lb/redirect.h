// The redirect lists: where the reads of an application, a database or a user go. They choose among
// the nodes that routing allows for a read and never add one.
#pragma once

#include <string_view>
#include <vector>

#include "common/config/config.h"
#include "common/config/redirect.h"
#include "lb/eligible.h"

namespace weir::lb {

using config::Redirect;

class RedirectLists {
public:
  RedirectLists() = default;
  // The loader has checked the entries.
  explicit RedirectLists(const config::Config& config);

  // The first entry that matches, of the list of applications, else of databases, else of users: as
  // Pgpool-II has it. APP_NAME is that of the startup packet; an empty one is looked for in no
  // list.
  Redirect find(std::string_view app_name, std::string_view database, std::string_view user) const;

private:
  std::vector<config::RedirectEntry> app_names_;
  std::vector<config::RedirectEntry> databases_;
  std::vector<config::RedirectEntry> users_;
};

// What a redirect leaves to choose from.
struct RedirectChoice {
  int node = -1; // this one, whatever its weight
  NodeSet nodes; // with node -1: one of these by the usual rules; none: the primary
};

// One draw of REDIRECT's ratio, over the nodes ALLOWED for this read. UNIT is uniform in [0, 1):
// below the ratio the redirect counts. As in Pgpool-II, where it does not count (or its node is not
// allowed now), a redirect to a node means any other node, one to the primary a standby, and one to
// the standbys the primary.
RedirectChoice apply_redirect(const Redirect& redirect, double unit, int primary,
                              const NodeSet& allowed);

} // namespace weir::lb

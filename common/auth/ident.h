// User name maps for the cert and peer methods, in the syntax of pg_ident.conf.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/auth/rule_files.h"
#include "common/base/result.h"
#include "common/config/loader.h"

namespace re2 {
class RE2;
}

namespace weir::auth {

struct IdentEntry {
  std::string map;
  std::string system_user;
  std::shared_ptr<const re2::RE2> system_pattern; // replaces system_user
  bool any_pg_user = false;
  std::string pg_user;                        // \1 stands for system_pattern's first group
  std::shared_ptr<const re2::RE2> pg_pattern; // replaces pg_user
};

struct IdentMaps {
  std::vector<IdentEntry> entries;
  std::vector<std::string> warnings; // "file:line: cause"

  bool has_map(std::string_view map) const;
  // Whether `system_user` may log in as `pg_user`. With an empty `map` the names must be equal.
  bool allows(std::string_view map, std::string_view system_user, std::string_view pg_user) const;
};

// Fails at the first malformed line with the message "file:line: cause". A line that cannot be
// enforced is skipped with a warning, which is safe because every line grants access.
Result<IdentMaps> parse_ident(const std::string& path, const config::ReadFile& read,
                              const RuleFileOptions& options = {});

} // namespace weir::auth

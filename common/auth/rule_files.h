// How HBA and ident files are read.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/base/result.h"

namespace weir::auth {

struct RuleFileOptions {
  // A malformed rule is a warning instead of an error, because PgBouncer starts with it.
  bool tolerates_malformed = false;
  // For include_if_exists. If it is empty, every file must exist.
  std::function<bool(const std::string& path)> is_missing{};
  // Sorted file names, for include_dir. If it is empty, that directive is an error.
  std::function<Result<std::vector<std::string>>(const std::string& path)> list_directory{};
};

} // namespace weir::auth

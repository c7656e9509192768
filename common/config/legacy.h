// Parameters of Pgpool-II 3.0 to 4.1 that later releases removed. Plain renames are aliases in
// parameters.def.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/config/config.h"

namespace weir::config {

class LegacyParameters {
public:
  // False if `name` is not one of them.
  bool set(const std::string& name, const std::string& value);
  // Sets what they imply, and returns notices. Fails if pgweir cannot do what they ask for.
  Result<std::vector<std::string>> apply(Config& config) const;

private:
  Result<bool> is_on(const std::string& name) const;
  Result<std::int64_t> port(const std::string& name, std::int64_t unset) const;
  Status apply_mode(Config& config) const;
  Status apply_members(Config& config) const;

  std::map<std::string, std::string> values_;
};

} // namespace weir::config

// Parameters with a number at the end: backend_hostname0, health_check_period1, hostname2, ...
#pragma once

#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/config/config.h"

namespace weir::config {

struct NumberedParameter {
  enum class Part { Backend, PerNode, Pgweir, Retired };
  std::string_view name; // without the number
  Part part;
  std::string_view default_text; // PerNode: that of the parameter without a number
  std::string_view documentation;
};
std::span<const NumberedParameter> numbered_parameters();

// By its name, with or without a number; null if there is none.
const NumberedParameter* find_numbered(std::string_view name);

// Gives `node` the values that `config` has for the PerNode parameters.
void copy_per_node_settings(const Config& config, BackendConfig& node);

class Indexed {
public:
  // Remembers NAME = VALUE. find_numbered() must know NAME.
  Status set(const std::string& name, const std::string& value);
  // Puts the nodes into CONFIG; those without a value of their own take the parameter without a
  // number.
  void apply(Config& config) const;

  // Was the host of this node said, be it as an empty one?
  bool has_host(int id) const { return hosts_.contains(id); }

  static bool is_indexed(std::string_view name);
  // "backend_hostnam0" -> "backend_hostname0"; empty if nothing is near or NAME does not end in a
  // number.
  static std::string nearest(std::string_view name);

private:
  Status set_backend(const std::string& base, int id, const std::string& value);
  Status set_pgweir(const std::string& base, int id, const std::string& value);

  std::map<int, BackendConfig> nodes_;
  std::set<int> hosts_;
  std::map<int, PgweirConfig> pgweirs_;
  std::map<int, SettingPairs> overrides_; // valid values of PerNode parameters
};

} // namespace weir::config

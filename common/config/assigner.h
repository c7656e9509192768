// Assigns settings to a Config, from whichever source, and reports those that are wrong. Pure.
#pragma once

#include <map>
#include <set>
#include <string>

#include "common/config/indexed.h"
#include "common/config/legacy.h"
#include "common/config/load_report.h"

namespace weir::config {

class Assigner {
public:
  struct Place {
    std::string file; // or what stands for it in an error
    int line;
    std::string source;
  };

  Assigner(Config& config, LoadReport& report) : config_(config), report_(report) {}

  // `list_value`: the same value as a list parameter reads it.
  void set(const std::string& name, const std::string& value, const std::string& list_value,
           const Place& place);
  // `value` is in the units and words of the configuration's dialect.
  void set_as_written(const std::string& name, const std::string& value, const Place& place);
  // Keys that `text` does not name keep their values.
  void set_tenant(const std::string& prefixed, const std::string& text);
  // After the last setting: applies the numbered parameters, and the old names of Pgpool-II.
  void finish();
  // Reports the nodes that lack a host or a port.
  void check_nodes();

private:
  void set_indexed(std::string name, const std::string& value, const Place& place);
  void unknown(const std::string& name, const Place& place);

  Config& config_;
  LoadReport& report_;
  Indexed indexed_;
  LegacyParameters legacy_;
  std::map<std::string, Place> places_; // of numbered parameters
  std::set<std::string> retired_names_;
};

} // namespace weir::config

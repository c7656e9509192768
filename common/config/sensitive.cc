#include "common/config/sensitive.h"

namespace weir::config {

// server_check_query and reset_query_list run as the client's role, which sees them on the server.
bool is_sensitive(const Parameter& parameter) {
  const std::string_view name = parameter.name;
  const bool shell_command = name.ends_with("_command") || name.ends_with("_cmd");
  const bool privileged_query = name == "auth_query" || name == "wd_lifecheck_query";
  return parameter.kind == Kind::TEXT && (shell_command || privileged_query);
}

Config without_sensitive_values(Config config) {
  for (const Parameter& parameter : parameters()) {
    if (!is_sensitive(parameter)) continue;
    std::string& value = field_of<std::string>(config, parameter);
    if (!value.empty() && value != parameter.default_text) value = "*****";
  }
  return config;
}

} // namespace weir::config

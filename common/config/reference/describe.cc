#include "common/config/reference/describe.h"

#include <fmt/format.h>

#include <cstddef>
#include <iterator>
#include <string_view>
#include <utility>

#include "common/config/parameter.h"

namespace weir::config {
namespace {

void describe_node(const Config& config, std::size_t id, std::string_view no_password,
                   std::vector<Description>& rows) {
  const BackendConfig& node = config.backends[id];
  const auto add = [&](std::string_view base, std::string value, std::string_view unit,
                       std::string_view text) {
    std::string name = fmt::format("{}{}", base, id);
    // A node without a value of its own has that of the parameter without a number.
    std::string source = config.source_of(config.sources.contains(name) ? name : std::string(base));
    rows.push_back({std::move(name), std::move(value), std::string(unit), std::move(source),
                    std::string(text)});
  };
  add("backend_hostname", node.hostname, "", "Host of the node.");
  add("backend_port", std::to_string(node.port), "", "Port of the node.");
  add("backend_weight", fmt::format("{}", node.weight), "", "Share of the reads.");
  add("backend_data_directory", node.data_directory, "", "Data directory of the server.");
  add("backend_flag", node.flags(), "", "Flags of the node.");
  add("backend_application_name", node.application_name, "", "application_name of the standby.");
  add("backend_promote_priority", std::to_string(node.promote_priority), "",
      "Of equal standbys the highest is promoted; 0: never.");
  add("backend_site", node.site, "", "Site of the node.");
  const auto add_override = [&](std::string_view base, const auto& value, std::string_view unit) {
    add(base, fmt::format("{}{}", value, unit), unit, fmt::format("{} of the node.", base));
  };
  add_override("connect_timeout", node.connect_timeout, "ms");
  add_override("health_check_period", node.health_check_period, "s");
  add_override("health_check_timeout", node.health_check_timeout, "s");
  add_override("health_check_max_retries", node.health_check_max_retries, "");
  add_override("health_check_retry_delay", node.health_check_retry_delay, "s");
  add_override("health_check_user", node.health_check_user, "");
  add_override("health_check_password", node.health_check_password.empty() ? no_password : "*****",
               "");
  add_override("health_check_database", node.health_check_database, "");
}

} // namespace

std::vector<Description> describe(const Config& config, std::string_view no_password) {
  std::vector<Description> rows;
  for (const Parameter& parameter : parameters()) {
    std::string name(parameter.name);
    std::string source = config.source_of(name);
    const std::string_view unit = parameter.kind == Kind::INT ? parameter.unit : std::string_view();
    rows.push_back({std::move(name), show_parameter(config, parameter), std::string(unit),
                    std::move(source), std::string(parameter.documentation)});
  }
  for (std::size_t id = 0; id < config.backends.size(); ++id) {
    if (config.backends[id].is_configured()) describe_node(config, id, no_password, rows);
  }
  return rows;
}

} // namespace weir::config

#include "common/config/listing.h"

#include <fmt/format.h>

#include "common/config/parameter.h"

namespace weir::config {
namespace {

// NUMBER is appended to NAME. A numbered parameter that is not set inherits from NAME itself.
std::string listing_line(const Config& config, const std::string& name, const std::string& number,
                         std::string_view value) {
  auto source = config.sources.find(name + number);
  if (source == config.sources.end()) source = config.sources.find(name);
  return fmt::format("{}{} = '{}'  # {}\n", name, number, value,
                     source == config.sources.end() ? "default" : source->second);
}

SettingPairs numbered_values(const BackendConfig& node) {
  if (node.port == 0) return {};
  return {{"backend_hostname", node.hostname},
          {"backend_port", std::to_string(node.port)},
          {"backend_weight", fmt::format("{}", node.weight)},
          {"backend_data_directory", node.data_directory},
          {"backend_flag", fmt::format("{}ALLOW_TO_FAILOVER{}", node.allow_to_failover ? "" : "DIS",
                                       node.always_primary ? "|ALWAYS_PRIMARY" : "")},
          {"backend_application_name", node.application_name},
          {"backend_promote_priority", std::to_string(node.promote_priority)},
          {"connect_timeout", fmt::format("{}ms", node.connect_timeout)},
          {"health_check_period", fmt::format("{}s", node.health_check_period)},
          {"health_check_timeout", fmt::format("{}s", node.health_check_timeout)},
          {"health_check_max_retries", std::to_string(node.health_check_max_retries)},
          {"health_check_retry_delay", fmt::format("{}s", node.health_check_retry_delay)},
          {"health_check_user", node.health_check_user},
          {"health_check_password", node.health_check_password.empty() ? "" : "*****"},
          {"health_check_database", node.health_check_database}};
}

SettingPairs numbered_values(const PgweirConfig& member) {
  if (member.hostname.empty()) return {};
  return {{"hostname", member.hostname},
          {"wd_port", std::to_string(member.wd_port)},
          {"pgpool_port", std::to_string(member.pgpool_port)}};
}

template <typename Item>
std::string numbered_listing(const Config& config, const std::vector<Item>& items) {
  std::string out;
  for (std::size_t id = 0; id < items.size(); ++id) {
    for (const auto& [name, value] : numbered_values(items[id]))
      out += listing_line(config, name, std::to_string(id), value);
  }
  return out;
}

} // namespace

std::string config_listing(const Config& config) {
  std::string out;
  for (const Parameter& parameter : parameters())
    out += listing_line(config, std::string(parameter.name), "", show_parameter(config, parameter));
  out += numbered_listing(config, config.backends);
  out += numbered_listing(config, config.pgweirs);
  for (const auto& [section, entries] : config.sections) {
    out += fmt::format("[{}]\n", section);
    for (const auto& [name, settings] : entries) {
      out += fmt::format("{} = {}  # {}\n", name, settings_text(settings),
                         config.sources.at(fmt::format("[{}] {}", section, name)));
    }
  }
  return out;
}

} // namespace weir::config

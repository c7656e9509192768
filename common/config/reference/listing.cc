#include "common/config/reference/listing.h"

#include <fmt/format.h>

#include "common/config/reference/describe.h"

namespace weir::config {
namespace {

std::string listing_line(const Config& config, const std::string& name, const std::string& number,
                         std::string_view value) {
  const auto source = config.sources.find(name + number);
  return fmt::format("{}{} = '{}'  # {}\n", name, number, value,
                     source == config.sources.end() ? "default" : source->second);
}

std::string member_listing(const Config& config, std::size_t id) {
  const PgweirConfig& member = config.pgweirs[id];
  if (member.hostname.empty()) return {};
  const std::string number = std::to_string(id);
  return listing_line(config, "hostname", number, member.hostname) +
         listing_line(config, "wd_port", number, std::to_string(member.wd_port)) +
         listing_line(config, "pgpool_port", number, std::to_string(member.pgpool_port));
}

} // namespace

std::string config_listing(const Config& config) {
  std::string out;
  for (const Description& row : describe(config, ""))
    out += fmt::format("{} = '{}'  # {}\n", row.name, row.value, row.source);
  for (std::size_t id = 0; id < config.pgweirs.size(); ++id) out += member_listing(config, id);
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

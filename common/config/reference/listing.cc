#include "common/config/reference/listing.h"

#include <fmt/format.h>

#include "common/config/reference/describe.h"

namespace weir::config {

std::string config_listing(const Config& config) {
  std::string out;
  for (const Description& row : describe(config, "")) {
    // SHOW reports Pgpool-II's default, which pgweir does not use.
    const bool is_unset_deadtime =
        row.name == "wd_heartbeat_deadtime" && !config.sources.contains("wd_heartbeat_deadtime");
    out += fmt::format("{} = '{}'  # {}\n", row.name, is_unset_deadtime ? "3s" : row.value,
                       row.source);
  }
  for (std::size_t id = 0; id < config.pgweirs.size(); ++id) {
    const PgweirConfig& member = config.pgweirs[id];
    if (member.hostname.empty()) continue;
    const auto add = [&](std::string_view base, const auto& value) {
      const std::string name = fmt::format("{}{}", base, id);
      out += fmt::format("{} = '{}'  # {}\n", name, value, config.source_of(name));
    };
    add("hostname", member.hostname);
    add("wd_port", member.wd_port);
    add("pgpool_port", member.pgpool_port);
  }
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

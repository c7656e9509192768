#include "common/config/diff.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "common/config/parameter.h"
#include "common/config/sensitive.h"

namespace weir::config {

namespace {

std::string text_of(const BackendConfig& node) {
  if (!node.is_configured()) return "unused";
  const std::string who = node.health_check_user.empty()
                              ? "sr_check_user"
                              : node.health_check_user + " in " + node.health_check_database;
  return fmt::format(
      "{}:{} weight {} {}{}{}{}, promote_priority {}, connect_timeout {}ms, health_check every {}s {}s {} {}s as {}",
      node.hostname, node.port, node.weight, node.flags(),
      node.application_name.empty() ? "" : " as " + node.application_name,
      node.data_directory.empty() ? "" : " in " + node.data_directory,
      node.site.empty() ? "" : ", site " + node.site, node.promote_priority, node.connect_timeout,
      node.health_check_period, node.health_check_timeout, node.health_check_max_retries,
      node.health_check_retry_delay, who);
}

std::string text_of(const PgweirConfig& pgweir) {
  return pgweir.hostname.empty() ? "not set"
                                 : fmt::format("{}, wd_port {}, pgpool_port {}", pgweir.hostname,
                                               pgweir.wd_port, pgweir.pgpool_port);
}

template <typename Item>
void diff_numbered(std::string_view kind, const std::vector<Item>& before,
                   const std::vector<Item>& after, std::vector<Change>& changes) {
  for (std::size_t id = 0; id < std::max(before.size(), after.size()); ++id) {
    const std::string old_text = text_of(id < before.size() ? before[id] : Item{});
    const std::string new_text = text_of(id < after.size() ? after[id] : Item{});
    if (old_text != new_text)
      changes.push_back({fmt::format("{} {}", kind, id), old_text, new_text, false});
  }
}

std::string text_of_line(const std::optional<SettingPairs>& line) {
  if (!line) return "not set";
  SettingPairs shown = *line;
  for (auto& [key, value] : shown) {
    if (key == "auth_query" || key == "connect_query") value = "*****";
  }
  return settings_text(shown);
}

// Lines of sections that came, went or changed. The same texts on both sides: a secret differs.
void diff_sections(const Config& before, const Config& after, std::vector<Change>& changes) {
  struct Versions {
    std::optional<SettingPairs> before;
    std::optional<SettingPairs> after;
  };
  std::map<std::string, Versions> lines;
  const auto collect = [&](const Config& config, const Config& other, auto version) {
    for (const auto& [section, entries] : config.sections) {
      const SectionEntries others =
          other.sections.contains(section) ? other.sections.at(section) : SectionEntries();
      for (const auto& [name, settings] : entries) {
        const auto same = others.find(name);
        if (same == others.end() || same->second != settings)
          lines[fmt::format("[{}] {}", section, name)].*version = settings;
      }
    }
  };
  collect(before, after, &Versions::before);
  collect(after, before, &Versions::after);
  for (const auto& [name, line] : lines)
    changes.push_back({name, text_of_line(line.before), text_of_line(line.after), false});
}

} // namespace

std::vector<Change> diff(const Config& before, const Config& after) {
  std::vector<Change> changes;
  const Config shown_before = without_sensitive_values(before);
  const Config shown_after = without_sensitive_values(after);
  for (const Parameter& parameter : parameters()) {
    if (!differs(parameter, before, after)) continue;
    changes.push_back({std::string(parameter.name), show_parameter(shown_before, parameter),
                       show_parameter(shown_after, parameter),
                       parameter.context == Context::Startup});
  }
  diff_numbered("backend node", before.backends, after.backends, changes);
  diff_numbered("pgweir", before.pgweirs, after.pgweirs, changes);
  diff_sections(before, after, changes);
  return changes;
}

bool differs_in(std::string_view group, const Config& before, const Config& after) {
  return std::ranges::any_of(parameters(), [&](const Parameter& parameter) {
    return parameter.group == group && differs(parameter, before, after);
  });
}

Config keep_startup_parameters(const Config& before, Config after) {
  for (const Parameter& parameter : parameters()) {
    if (parameter.context != Context::Startup) continue;
    std::visit([&](auto field) { after.*field = before.*field; }, parameter.field);
  }
  return after;
}

} // namespace weir::config

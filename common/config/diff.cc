#include "common/config/diff.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "common/config/parameter.h"
#include "common/config/sensitive.h"

namespace weir::config {

namespace {

std::string text_of(const BackendConfig& node) {
  if (node.port == 0) return "unused";
  const std::string who = node.health_check_user.empty()
                              ? "sr_check_user"
                              : node.health_check_user + " in " + node.health_check_database;
  return fmt::format(
      "{}:{} weight {} {}{}{}{}, promote_priority {}, connect_timeout {}ms, health_check every {}s {}s {} {}s as {}",
      node.hostname, node.port, node.weight,
      node.allow_to_failover ? "ALLOW_TO_FAILOVER" : "DISALLOW_TO_FAILOVER",
      node.always_primary ? "|ALWAYS_PRIMARY" : "",
      node.application_name.empty() ? "" : " as " + node.application_name,
      node.data_directory.empty() ? "" : " in " + node.data_directory, node.promote_priority,
      node.connect_timeout, node.health_check_period, node.health_check_timeout,
      node.health_check_max_retries, node.health_check_retry_delay, who);
}

std::string text_of(const PgweirConfig& pgweir) {
  return pgweir.hostname.empty() ? "not set"
                                 : fmt::format("{}, wd_port {}, pgpool_port {}", pgweir.hostname,
                                               pgweir.wd_port, pgweir.pgpool_port);
}

std::string text_of_line(const Config& config, const std::string& section,
                         const std::string& name) {
  const auto entries = config.sections.find(section);
  if (entries == config.sections.end()) return "not set";
  const auto line = entries->second.find(name);
  if (line == entries->second.end()) return "not set";
  SettingPairs shown = line->second;
  for (auto& [key, value] : shown) {
    if (key == "auth_query" || key == "connect_query") value = "*****";
  }
  return settings_text(shown);
}

// Lines of sections that came, went or changed. The same texts on both sides: a secret differs.
void diff_sections(const Config& before, const Config& after, std::vector<Change>& changes) {
  std::set<std::pair<std::string, std::string>> lines;
  for (const Config* config : {&before, &after}) {
    for (const auto& [section, entries] : config->sections) {
      for (const auto& [name, settings] : entries) lines.emplace(section, name);
    }
  }
  for (const auto& [section, name] : lines) {
    const auto old_entries = before.sections.find(section);
    const auto new_entries = after.sections.find(section);
    const bool in_both = old_entries != before.sections.end() &&
                         new_entries != after.sections.end() &&
                         old_entries->second.contains(name) && new_entries->second.contains(name);
    if (in_both && old_entries->second.at(name) == new_entries->second.at(name)) continue;
    changes.push_back({fmt::format("[{}] {}", section, name), text_of_line(before, section, name),
                       text_of_line(after, section, name), false});
  }
}

} // namespace

std::vector<Change> diff(const Config& before, const Config& after) {
  std::vector<Change> changes;
  const Config shown_before = without_sensitive_values(before);
  const Config shown_after = without_sensitive_values(after);
  for (const Parameter& parameter : parameters()) {
    const bool differs =
        std::visit([&](auto field) { return before.*field != after.*field; }, parameter.field);
    if (!differs) continue;
    changes.push_back({std::string(parameter.name), show_parameter(shown_before, parameter),
                       show_parameter(shown_after, parameter),
                       parameter.context == Context::Startup});
  }
  const std::size_t nodes = std::max(before.backends.size(), after.backends.size());
  const BackendConfig none;
  for (std::size_t id = 0; id < nodes; ++id) {
    std::string old_text = text_of(id < before.backends.size() ? before.backends[id] : none);
    std::string new_text = text_of(id < after.backends.size() ? after.backends[id] : none);
    if (old_text == new_text) continue;
    changes.push_back(
        {fmt::format("backend node {}", id), std::move(old_text), std::move(new_text), false});
  }
  const std::size_t pgweirs = std::max(before.pgweirs.size(), after.pgweirs.size());
  for (std::size_t id = 0; id < pgweirs; ++id) {
    std::string old_text =
        text_of(id < before.pgweirs.size() ? before.pgweirs[id] : PgweirConfig{});
    std::string new_text = text_of(id < after.pgweirs.size() ? after.pgweirs[id] : PgweirConfig{});
    if (old_text != new_text)
      changes.push_back(
          {fmt::format("pgweir {}", id), std::move(old_text), std::move(new_text), false});
  }
  diff_sections(before, after, changes);
  return changes;
}

bool differs_in(std::string_view group, const Config& before, const Config& after) {
  return std::ranges::any_of(parameters(), [&](const Parameter& parameter) {
    return parameter.group == group &&
           std::visit([&](auto field) { return before.*field != after.*field; }, parameter.field);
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

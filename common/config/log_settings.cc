#include "common/config/log_settings.h"

#include <syslog.h>

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

#include "common/config/modes.h"

namespace weir::config {
namespace {

constexpr std::string_view kLevels[] = {"debug5", "debug4",  "debug3", "debug2", "debug1", "info",
                                        "notice", "warning", "error",  "log",    "fatal",  "panic"};
constexpr std::pair<std::string_view, int> kFacilities[] = {
    {"LOCAL0", LOG_LOCAL0}, {"LOCAL1", LOG_LOCAL1}, {"LOCAL2", LOG_LOCAL2},
    {"LOCAL3", LOG_LOCAL3}, {"LOCAL4", LOG_LOCAL4}, {"LOCAL5", LOG_LOCAL5},
    {"LOCAL6", LOG_LOCAL6}, {"LOCAL7", LOG_LOCAL7}, {"DAEMON", LOG_DAEMON},
    {"USER", LOG_USER},     {"AUTH", LOG_AUTH},     {"AUTHPRIV", LOG_AUTHPRIV}};

} // namespace

log::Level log_level(const Config& config) {
  if (config.verbose > 0) return log::Level::Debug1;
  const auto* level = std::find(std::begin(kLevels), std::end(kLevels), config.log_min_messages);
  return level != std::end(kLevels) ? static_cast<log::Level>(level - std::begin(kLevels))
                                    : log::Settings().min_level;
}

log::Verbosity log_verbosity(const Config& config) {
  if (config.log_error_verbosity == "terse") return log::Verbosity::Terse;
  return config.log_error_verbosity == "verbose" ? log::Verbosity::Verbose
                                                 : log::Verbosity::Default;
}

bool logs_less(const Config& session, const Config& configured) {
  const auto turned_off = [&](bool Config::*field) {
    return configured.*field && !(session.*field);
  };
  if (turned_off(&Config::log_statement) || turned_off(&Config::log_per_node_statement) ||
      turned_off(&Config::log_client_messages))
    return true;
  if (modes_of(session).backend_messages < modes_of(configured).backend_messages) return true;
  return log_level(session) > log_level(configured) ||
         log_verbosity(session) < log_verbosity(configured);
}

log::Settings log_settings(const Config& config) {
  log::Settings settings;
  settings.min_level = log_level(config);
  const auto has = [&](std::string_view name) {
    return std::ranges::count(config.log_destination, name) > 0;
  };
  settings.to_stderr = has("stderr") || !has("syslog");
  settings.to_syslog = has("syslog") || config.syslog;
  settings.file_replaces_stderr = config.logging_collector;
  settings.json = config.log_format == "json";
  settings.as_pgbouncer = config.log_format == "pgbouncer";
  settings.verbosity = log_verbosity(config);
  settings.syslog_ident = config.syslog_ident;
  for (const auto& [name, facility] : kFacilities) {
    if (name == config.syslog_facility) settings.syslog_facility = facility;
  }
  settings.line_prefix = config.log_line_prefix;
  return settings;
}

} // namespace weir::config

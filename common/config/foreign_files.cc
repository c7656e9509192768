#include "common/config/foreign_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <filesystem>

#include "common/base/ascii.h"
#include "common/config/pgbouncer.h"
#include "common/config/syntax/conf_lexer.h"
#include "common/config/topology.h"
#include "common/config/units.h"

namespace weir::config {
namespace {

// PgBouncer's lists may have colons as separators, "tlsv1" for all versions, and "!" to remove one.
std::optional<std::string> explicit_tls_protocols(std::string_view text) {
  constexpr unsigned kAll = 0b1111; // bit N stands for TLS 1.N
  constexpr std::pair<std::string_view, unsigned> kKeywords[] = {
      {"all", kAll},  {"legacy", kAll}, {"tlsv1", kAll}, {"default", 0b1100}, {"secure", 0b1100},
      {"tlsv1.0", 1}, {"tlsv1.1", 2},   {"tlsv1.2", 4},  {"tlsv1.3", 8}};
  std::string list = lower(text);
  std::ranges::replace(list, ':', ',');
  unsigned versions = 0;
  for (const std::string& item : split_list(list, ',')) {
    const bool removes = item.starts_with('!');
    const auto* keyword = std::ranges::find(kKeywords, item.substr(removes ? 1 : 0),
                                            &std::pair<std::string_view, unsigned>::first);
    if (keyword == std::end(kKeywords)) return std::nullopt;
    if (removes && versions == 0) versions = kAll;
    versions = removes ? versions & ~keyword->second : versions | keyword->second;
  }
  std::string names;
  for (unsigned minor = 0; minor <= 3; ++minor) {
    if ((versions & (1U << minor)) != 0)
      names += fmt::format("{}tlsv1.{}", names.empty() ? "" : ",", minor);
  }
  return names.empty() ? std::nullopt : std::optional(names);
}

std::optional<std::string> closest_for_pgbouncer(const Parameter& parameter,
                                                 std::string_view text) {
  if (parameter.name.ends_with("_tls_protocols")) return explicit_tls_protocols(text);
  if (parameter.name == "syslog_facility") return "daemon";
  // "777" without the leading zero is decimal, and only its lowest nine bits apply to a socket.
  if (const auto mode = parse_octal(text); mode && parameter.kind == Kind::OCTAL)
    return fmt::format("0{:o}", *mode & 0777);
  const auto number = parse_integer(text, parameter.unit);
  if (parameter.kind != Kind::INT || !number || parameter.name == "port") return std::nullopt;
  // PgBouncer refuses a negative timeout too.
  if (*number < 0 && parameter.unit.ends_with('s')) return std::nullopt;
  return fmt::format(
      "{:.0f}", std::clamp(static_cast<double>(*number), parameter.minimum, parameter.maximum));
}

// Pgpool-II rounds a value such as "1.5" or "0.5min" to the parameter's unit.
std::optional<std::string> rounded_number(const Parameter& parameter, std::string_view text) {
  const std::size_t end = std::min(text.find_first_not_of("0123456789."), text.size());
  const auto number = parse_real(text.substr(0, end));
  constexpr double kScale = 1e6; // keeps the precision if the value's unit is the smaller one
  const auto factor =
      parse_integer(fmt::format("{:.0f}{}", kScale, text.substr(end)), parameter.unit);
  if (!number || !factor || text.find('.') >= end) return std::nullopt;
  const double exact = *number * static_cast<double>(*factor) / kScale;
  // 0 would disable a timeout.
  return fmt::format("{:.0f}", exact > 0 ? std::max(1.0, std::rint(exact)) : 0.0);
}

// Pgpool-II takes any text that is not a Boolean value as on. Its switches for TLS and
// authentication are left out, because a mistake in a security setting stays an error.
bool is_lenient_pgpool_switch(std::string_view name) {
  constexpr std::string_view kNames[] = {"allow_multiple_failover_requests_from_node",
                                         "allow_sql_comments",
                                         "auto_failback",
                                         "connection_cache",
                                         "detach_false_primary",
                                         "failover_on_backend_error",
                                         "failover_on_backend_shutdown",
                                         "failover_require_consensus",
                                         "failover_when_quorum_exists",
                                         "ignore_leading_white_space",
                                         "load_balance_mode",
                                         "log_client_messages",
                                         "log_connections",
                                         "log_disconnections",
                                         "log_pcp_processes",
                                         "log_per_node_statement",
                                         "log_statement",
                                         "log_truncate_on_rotation",
                                         "logging_collector",
                                         "memory_cache_enabled",
                                         "memqcache_auto_cache_invalidation",
                                         "notice_per_node_statement",
                                         "prefer_lower_delay_standby",
                                         "statement_level_load_balance",
                                         "use_watchdog",
                                         "wd_remove_shutdown_nodes"};
  return std::ranges::count(kNames, name) > 0;
}

std::optional<std::string> closest_for_pgpool(const Parameter& parameter, std::string_view text) {
  if (is_lenient_pgpool_switch(parameter.name)) return "on";
  if (parameter.name.ends_with("_min_messages") && lower(text) == "debug") return "debug2";
  if (parameter.kind != Kind::INT) return std::nullopt;
  const auto number = parse_integer(text, parameter.unit);
  if (parameter.name == "num_init_children" && number > 0)
    return fmt::format("{:.0f}", parameter.maximum);
  return rounded_number(parameter, text);
}

} // namespace

std::optional<StatedDialect> parse_dialect(std::string_view value) {
  const std::string word = lower(value);
  if (word == "pgpool") return StatedDialect::Pgpool;
  return word == "pgweir" ? std::optional(StatedDialect::Pgweir) : std::nullopt;
}

std::optional<StatedDialect> dialect_stated_in(std::string_view text) {
  std::optional<StatedDialect> stated;
  const ConfText lexed = lex_conf(text, ConfSyntax::Pgpool);
  for (const ConfEntry& entry : lexed.entries) {
    if (entry.section.empty() && lower(entry.name) == kDialectLine)
      stated = parse_dialect(entry.value);
  }
  return stated;
}

bool is_pgpool_file(const Config& config) {
  if (config.stated_dialect) return *config.stated_dialect == StatedDialect::Pgpool;
  const std::string name = lower(std::filesystem::path(config.file).filename().string());
  return config.dialect == Dialect::Native && name.find("pgpool") != std::string::npos;
}

bool is_foreign_file(const Config& config) {
  return config.dialect == Dialect::PgBouncer || is_pgpool_file(config);
}

bool is_security_parameter(std::string_view name) {
  constexpr std::string_view kPrefixes[] = {
      "enable_pool_hba",         "auth_",     "ssl", "client_tls", "server_tls",
      "unix_socket_permissions", "wd_authkey"};
  return std::ranges::any_of(kPrefixes, [name](auto prefix) { return name.starts_with(prefix); });
}

std::optional<std::string> closest_valid_value(const Config& config, const Parameter& parameter,
                                               std::string_view name, std::string_view text) {
  if (is_pgpool_file(config)) return closest_for_pgpool(parameter, text);
  if (config.dialect != Dialect::PgBouncer || std::ranges::count(pgbouncer_names(), name) == 0)
    return std::nullopt;
  return closest_for_pgbouncer(parameter, text);
}

std::vector<std::string> trim_section_numbers(SettingPairs& line) {
  std::vector<std::string> warnings;
  for (auto& [key, value] : line) {
    const bool is_time = key.ends_with("_timeout") || key == "server_lifetime";
    const bool is_count = key == "port" || key == "reserve_pool" || key.ends_with("pool_size") ||
                          key.ends_with("_connections");
    const std::size_t digits = value.find_first_not_of("0123456789");
    if ((!is_time && !is_count) || digits == 0 || digits == std::string::npos ||
        parse_integer(value, is_time ? "s" : ""))
      continue;
    value.resize(digits);
    warnings.push_back(fmt::format("{}: the text after {} is ignored", key, value));
  }
  return warnings;
}

std::int64_t login_timeout_ms(const Config& config, const BackendConfig& node) {
  if (!has_tcp_connect_timeout(config)) return node.connect_timeout;
  const std::int64_t seconds = node.health_check_timeout > 0 ? node.health_check_timeout
                                                             : BackendConfig().health_check_timeout;
  return std::max(node.connect_timeout, 1000 * seconds);
}

void set_pgpool_defaults(Config& config) {
  config.pool_mode = "session";
  config.default_pool_size = 0;
  config.num_init_children = 32;
  config.primary_weight = -1;
  config.health_check_timeout = 20;
}

Config defaults_for(const Config& config) {
  Config defaults = default_config(config.dialect);
  if (is_pgpool_file(config)) set_pgpool_defaults(defaults);
  return defaults;
}

void keep_pgpool_meanings(Config& config) {
  // A file that asks for one node for each session must not get the default, which moves sessions.
  const auto asked = config.sources.find("statement_level_load_balance");
  const bool wants_one_node = asked != config.sources.end() && !config.statement_level_load_balance;
  if (wants_one_node && config.sources.emplace("load_balance_algorithm", asked->second).second)
    config.load_balance_algorithm = "weighted";
  // Applications of Pgpool-II put a comment before a read that must be current.
  if (is_pgpool_file(config) &&
      config.sources.emplace("allow_sql_comments", "Pgpool-II's default").second)
    config.allow_sql_comments = false;
}

bool limit_ssl_to_servers(Config& config) {
  const bool has_identity = !config.ssl_cert.empty() || !config.ssl_key.empty();
  if (!is_pgpool_file(config) || !config.ssl || has_identity || !config.client_tls_sslmode.empty())
    return false;
  config.client_tls_sslmode = "disable";
  return true;
}

} // namespace weir::config

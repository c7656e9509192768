#include "common/config/pgbouncer.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>

#include "common/base/ascii.h"
#include "common/base/check.h"
#include "common/base/cpu_count.h"
#include "common/config/syntax/conf_lexer.h"
#include "common/config/units.h"

namespace weir::config {
namespace {

constexpr std::string_view kPgBouncerNames[] = {"admin_users",
                                                "application_name_add_host",
                                                "auth_dbname",
                                                "auth_file",
                                                "auth_hba_file",
                                                "auth_ident_file",
                                                "auth_ldap_options",
                                                "auth_query",
                                                "auth_type",
                                                "auth_user",
                                                "autodb_idle_timeout",
                                                "cancel_wait_timeout",
                                                "client_idle_timeout",
                                                "client_login_timeout",
                                                "client_tls13_ciphers",
                                                "client_tls_ca_file",
                                                "client_tls_cert_file",
                                                "client_tls_ciphers",
                                                "client_tls_dheparams",
                                                "client_tls_ecdhcurve",
                                                "client_tls_key_file",
                                                "client_tls_protocols",
                                                "client_tls_sslmode",
                                                "conffile",
                                                "default_pool_size",
                                                "disable_pqexec",
                                                "dns_max_ttl",
                                                "dns_nxdomain_ttl",
                                                "dns_zone_check_period",
                                                "idle_transaction_timeout",
                                                "ignore_startup_parameters",
                                                "job_name",
                                                "listen_addr",
                                                "listen_backlog",
                                                "listen_port",
                                                "log_connections",
                                                "log_disconnections",
                                                "log_pooler_errors",
                                                "log_stats",
                                                "logfile",
                                                "login_notify_message",
                                                "max_client_conn",
                                                "max_db_client_connections",
                                                "max_db_connections",
                                                "max_packet_size",
                                                "max_prepared_statements",
                                                "max_user_client_connections",
                                                "max_user_connections",
                                                "min_pool_size",
                                                "peer_id",
                                                "pidfile",
                                                "pkt_buf",
                                                "pool_mode",
                                                "pool_idle_timeout",
                                                "query_timeout",
                                                "query_wait_notify",
                                                "query_wait_timeout",
                                                "reserve_pool_size",
                                                "reserve_pool_timeout",
                                                "resolv_conf",
                                                "sbuf_loopcnt",
                                                "scram_iterations",
                                                "server_check_delay",
                                                "server_check_query",
                                                "server_connect_timeout",
                                                "server_fast_close",
                                                "server_idle_timeout",
                                                "server_lifetime",
                                                "server_login_retry",
                                                "server_reset_query",
                                                "server_reset_query_always",
                                                "server_round_robin",
                                                "server_tls13_ciphers",
                                                "server_tls_ca_file",
                                                "server_tls_cert_file",
                                                "server_tls_ciphers",
                                                "server_tls_key_file",
                                                "server_tls_protocols",
                                                "server_tls_sslmode",
                                                "so_reuseport",
                                                "stats_period",
                                                "stats_users",
                                                "suspend_timeout",
                                                "syslog",
                                                "syslog_facility",
                                                "syslog_ident",
                                                "tcp_defer_accept",
                                                "tcp_keepalive",
                                                "tcp_keepcnt",
                                                "tcp_keepidle",
                                                "tcp_keepintvl",
                                                "tcp_socket_buffer",
                                                "tcp_user_timeout",
                                                "track_extra_parameters",
                                                "transaction_timeout",
                                                "unix_socket_dir",
                                                "unix_socket_group",
                                                "unix_socket_mode",
                                                "user",
                                                "verbose"};

// Only those that differ from the parameter table.
constexpr std::pair<std::string_view, std::string_view> kPgBouncerDefaults[] = {
    {"auth_file", ""},
    {"auth_hba_file", ""},
    {"auth_type", "md5"},
    {"client_tls_ciphers", "default"},
    {"client_tls_sslmode", "disable"},
    {"listen_addr", ""},
    {"listen_backlog", "128"},
    {"listen_port", "6432"},
    {"log_connections", "1"},
    {"log_disconnections", "1"},
    {"log_stats", "1"},
    {"max_client_conn", "100"},
    {"pidfile", ""},
    {"pool_mode", "session"},
    {"server_connect_timeout", "15"},
    {"server_idle_timeout", "600"},
    {"server_reset_query", "DISCARD ALL"},
    {"syslog_facility", "daemon"},
    {"syslog_ident", "pgbouncer"},
    {"tcp_defer_accept", "1"},
    // PgBouncer does not have these parameters, but it behaves like this.
    {"auth_pam_service", "pgbouncer"},
    {"child_life_time", "0"},
    {"error_compatibility", "pgbouncer"},
    {"fair_pool_sharing", "off"},
    {"log_file_mode", "0644"},
    {"log_format", "pgbouncer"},
    {"pcp_listen_addresses", ""},
    {"pcp_socket_dir", ""},
    {"primary_weight", "-1"},
    {"read_pipelining", "off"},
    {"ssl_cert_match_dns_names", "on"}};

// PgBouncer reads integers with strtol(): 0777 is octal.
std::optional<long long> c_integer(const std::string& text) {
  char* end = nullptr;
  const long long number = std::strtoll(text.c_str(), &end, 0);
  return !text.empty() && end == text.c_str() + text.size() ? std::optional(number) : std::nullopt;
}

bool is_in_seconds(const Parameter& parameter, std::string_view name) {
  return parameter.kind == Kind::INT &&
         (parameter.unit == "s" || with_unit_of_name(parameter, name, "1") == "1s");
}

std::string as_in_native_file(std::string_view name, std::string_view text) {
  const ConfText line = lex_conf(fmt::format("{} = {}", name, text));
  if (!line.errors.empty() || line.entries.size() != 1) return std::string(text);
  const Parameter* parameter = find_parameter(name);
  const bool list =
      parameter != nullptr && (parameter->kind == Kind::LIST || parameter->kind == Kind::QUERIES);
  return list ? line.entries[0].list_value : line.entries[0].value;
}

} // namespace

std::span<const std::string_view> pgbouncer_names() {
  return kPgBouncerNames;
}

bool is_settable(const Parameter& parameter) {
  if (parameter.name == "patroni_urls") return false; // they get patroni_password
  return (parameter.kind != Kind::TEXT && parameter.kind != Kind::SECRET) ||
         parameter.name == "connection_budget" ||
         std::ranges::any_of(kPgBouncerNames,
                             [&](auto name) { return find_parameter(name) == &parameter; });
}

std::string_view name_in_file(const Config& config, std::string_view name) {
  const Parameter* parameter =
      config.dialect == Dialect::PgBouncer ? find_parameter(name) : nullptr;
  const auto* own =
      std::ranges::find(kPgBouncerNames, parameter, [](auto one) { return find_parameter(one); });
  return own != std::end(kPgBouncerNames) ? *own : name;
}

Config default_config(Dialect dialect) {
  Config config;
  config.dialect = dialect;
  for (const Parameter& parameter : parameters())
    WEIR_CHECK(set_parameter(config, parameter, parameter.default_text).has_value());
  config.num_init_children = std::min<std::int64_t>(config.num_init_children, usable_cpus());
  if (dialect == Dialect::Native) return config;
  for (const auto& [name, text] : kPgBouncerDefaults) {
    const Parameter& parameter = *find_parameter(name);
    WEIR_CHECK(
        set_parameter(config, parameter, with_unit_of_name(parameter, name, text)).has_value());
  }
  return config;
}

NativeValue from_pgbouncer(std::string_view name, std::string_view text) {
  if (std::ranges::count(kPgBouncerNames, lower(name)) == 0) return {as_in_native_file(name, text)};
  const Parameter& parameter = *find_parameter(name);
  if (const auto seconds = parse_real(text); seconds && is_in_seconds(parameter, name)) {
    // Rounding up keeps a short timeout from becoming 0, which disables it.
    return {fmt::format("{:.0f}ms", std::ceil(*seconds * 1000)),
            parameter.unit == "s" && *seconds != std::floor(*seconds)};
  }
  const auto number = c_integer(std::string(text));
  if (number && parameter.kind == Kind::BOOL) return {*number != 0 ? "on" : "off"};
  if (number && parameter.kind == Kind::OCTAL) return {fmt::format("{:o}", *number)};
  return {number && parameter.kind == Kind::INT ? std::to_string(*number) : std::string(text)};
}

std::string show_as_pgbouncer(const Config& config, std::string_view name) {
  const Parameter& parameter = *find_parameter(name);
  if (name == "conffile") return config.file;
  if (name == "syslog_facility") return lower(config.syslog_facility);
  if (parameter.kind != Kind::INT && parameter.kind != Kind::OCTAL)
    return parameter.kind == Kind::BOOL ? raw_parameter(config, parameter)
                                        : show_parameter(config, parameter);
  const std::int64_t number = field_of<std::int64_t>(config, parameter);
  if (parameter.unit == "ms" && is_in_seconds(parameter, name))
    return fmt::format("{:g}", static_cast<double>(number) / 1000);
  return std::to_string(number);
}

} // namespace weir::config

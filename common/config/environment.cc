#include "common/config/environment.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <optional>

#include "common/base/ascii.h"
#include "common/config/database_route.h"
#include "common/config/indexed.h"
#include "common/config/parameter.h"
#include "common/config/removed.h"
#include "common/config/units.h"

namespace weir::config {
namespace {

constexpr std::string_view kVariablePrefix = "PGWEIR_";
constexpr std::string_view kFileSuffix = "_file";

// A service "pgweir" or "pgweir-http" defines a variable with the name of a parameter.
bool is_service_address(std::string_view name, std::string_view value) {
  return name.ends_with("_PORT") && (value.starts_with("tcp://") || value.starts_with("udp://") ||
                                     value.starts_with("sctp://"));
}

bool is_other_service_variable(const std::string& name, std::string_view value) {
  static const RE2 kKubernetes(".*_(SERVICE_HOST|SERVICE_PORT(_.+)?|PORT_[0-9]+_(TCP|UDP|SCTP).*)");
  const bool docker_link = name.find("_ENV_") != std::string::npos ||
                           (name.ends_with("_NAME") && value.starts_with('/'));
  return docker_link || RE2::FullMatch(name, kKubernetes);
}

// ./quickstart and the tests read these.
bool is_script_variable(std::string_view name) {
  return name.starts_with("PGWEIR_TEST_") || name == "PGWEIR_DEMO_DIR" ||
         name == "PGWEIR_DEMO_PG_PORT";
}

// Also health_check_password with the number of a node.
bool is_secret_parameter(std::string_view name) {
  if (Indexed::is_indexed(name)) name = name.substr(0, name.find_last_not_of("0123456789") + 1);
  const Parameter* parameter = find_parameter(name);
  return parameter != nullptr && parameter->kind == Kind::SECRET;
}

void add_variable_error(EnvironmentSettings& out, const std::string& variable,
                        std::string message) {
  out.errors.push_back({"environment variable " + variable, 0, std::move(message)});
}

void add_listed_nodes(EnvironmentSettings& out, const std::string& list) {
  static const RE2 kAddress(R"((?:\[([0-9A-Za-z:.%]+)\]|([^\s:@\[\]]+))(?::([0-9]*[1-9][0-9]*))?)");
  const std::vector<std::string> addresses = split_list(list, ',');
  for (std::size_t id = 0; id < addresses.size(); ++id) {
    std::string ipv6;
    std::string host;
    std::string port;
    // The text is not quoted, because it may be a URI with a password.
    if (!RE2::FullMatch(addresses[id], kAddress, &ipv6, &host, &port))
      return add_variable_error(
          out, kBackendsVariable,
          fmt::format("entry {} is not HOST, HOST:PORT or [IPV6]:PORT", id + 1));
    const auto add = [&](std::string_view name, std::string value) {
      out.settings.push_back({kBackendsVariable, fmt::format("{}{}", name, id), std::move(value)});
    };
    add("backend_hostname", ipv6 + host);
    add("backend_port", port.empty() ? "5432" : port);
    add("backend_weight", id == 0 && addresses.size() > 1 ? "0" : "1");
  }
}

void add_secret_file(EnvironmentSettings& out, const Variables& variables, const std::string& name,
                     const ReadFile& read) {
  const std::string direct = name.substr(0, name.size() - kFileSuffix.size());
  if (variables.contains(direct))
    return add_variable_error(out, name, fmt::format("{} is set too; set only one", direct));
  const std::string& path = variables.at(name);
  const Result<std::string> text = read(path);
  if (!text)
    return add_variable_error(out, name,
                              fmt::format("cannot read \"{}\": {}", path, text.error().message));
  out.settings.push_back({name, lower(direct.substr(kVariablePrefix.size())),
                          text->substr(0, text->find_last_not_of("\r\n") + 1)});
}

// The last value that `given` has for the parameter, under any of its names.
std::string given_value(const EnvironmentSettings& given, std::string_view name) {
  std::string value;
  for (const auto& setting : given.settings) {
    if (find_parameter(setting.parameter) == find_parameter(name)) value = setting.value;
  }
  return value;
}

} // namespace

EnvironmentSettings read_environment(const Variables& variables, const ReadFile& read) {
  EnvironmentSettings out;
  // First, so that a variable such as PGWEIR_BACKEND_WEIGHT0 overrides it.
  if (const auto list = variables.find(kBackendsVariable); list != variables.end())
    add_listed_nodes(out, list->second);
  for (const auto& [name, value] : variables) {
    if (!name.starts_with(kVariablePrefix) || name == kBackendsVariable) continue;
    if (is_service_address(name, value)) continue;
    const std::string parameter = lower(name.substr(kVariablePrefix.size()));
    if (find_parameter(parameter) != nullptr || Indexed::is_indexed(parameter) ||
        has_removed_values(parameter)) {
      out.settings.push_back({name, parameter, value});
    } else if (name == kUsersVariable) {
      out.settings.push_back({name, "pool_passwd", std::string(kUsersInEnvironment)});
    } else if (parameter.ends_with(kFileSuffix) &&
               is_secret_parameter(parameter.substr(0, parameter.size() - kFileSuffix.size()))) {
      add_secret_file(out, variables, name, read);
    } else if (!is_script_variable(name) && !is_other_service_variable(name, value)) {
      out.unknown.push_back(name);
    }
  }
  return out;
}

bool names_a_node(const Variables& variables) {
  return variables.contains(kBackendsVariable) || variables.contains("PGWEIR_BACKEND_HOSTNAME0") ||
         variables.contains("PGWEIR_BACKEND_DISCOVERY_HOST") ||
         variables.contains("PGWEIR_PATRONI_URLS");
}

SettingPairs defaults_without_file(const EnvironmentSettings& given) {
  SettingPairs defaults{{"listen_addresses", "*"},    {"unix_socket_directories", ""},
                        {"pcp_listen_addresses", ""}, {"pcp_socket_dir", ""},
                        {"pid_file_name", ""},        {"http_listen_addresses", "*"},
                        {"http_port", "9797"},        {"auto_promote", "off"}};
  const auto is_on = [&](std::string_view name) {
    return parse_bool(given_value(given, name)).value_or(false);
  };
  if (is_on("allow_clear_text_frontend_auth") || is_on("enable_pool_hba")) return defaults;
  defaults.emplace_back("auth_type", "scram-sha-256");
  const bool has_list = !given_value(given, "pool_passwd").empty();
  if (has_list && given_value(given, "auth_user").empty()) return defaults;
  defaults.emplace_back("auth_user", given_value(given, "sr_check_user"));
  const std::string database = given_value(given, "sr_check_database");
  defaults.emplace_back("auth_dbname", database.empty() ? "postgres" : database);
  return defaults;
}

void route_entries_to_nodes(Config& config) {
  for (auto& [name, line] : config.settings.databases.edit()) {
    if (!line.host || node_of_route(config, *database_route(config, name)) != 0) continue;
    line.host.reset();
    line.port.reset();
  }
}

void weigh_listed_nodes_by_role(Config& config, const Variables& variables) {
  const auto list = variables.find(kBackendsVariable);
  if (list == variables.end() || split_list(list->second, ',').size() < 2) return;
  const auto has_own_weight = [&](std::size_t id) {
    return variables.contains(fmt::format("PGWEIR_BACKEND_WEIGHT{}", id)) ||
           config.source_of(fmt::format("backend_weight{}", id), "environment") != "environment";
  };
  if (config.backends.empty() || has_own_weight(0)) return;
  if (!config.sources.contains("primary_weight")) {
    for (std::size_t id = 1; id < config.backends.size(); ++id) {
      if (has_own_weight(id)) return;
    }
    config.primary_weight = 0;
    config.sources.emplace("primary_weight", "environment");
  }
  if (config.primary_weight >= 0) config.backends.front().weight = 1;
}

std::int64_t children_under_quota(const Config& config, int cpus) {
  // A child has its own limits of descriptors and server connections.
  constexpr std::int64_t kClientsPerChild = 1000;
  // max_pool applies to each child, so fewer children would mean fewer server connections.
  if (config.max_pool > 0 || config.max_client_conn == 0) return config.num_init_children;
  const std::int64_t for_clients = (config.max_client_conn - 1) / kClientsPerChild + 1;
  return std::min(config.num_init_children, std::max<std::int64_t>(cpus, for_clients));
}

} // namespace weir::config

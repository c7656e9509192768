#include "common/config/loader.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <system_error>
#include <utility>

#include "common/base/cpu_count.h"
#include "common/config/consistency.h"
#include "common/config/database_route.h"
#include "common/config/environment.h"
#include "common/config/file_reader.h"
#include "common/config/foreign_files.h"
#include "common/config/parameter.h"
#include "common/config/pgbouncer.h"
#include "common/config/syntax/ini_lexer.h"
#include "common/config/tenants.h"
#include "common/config/topology.h"

extern char** environ;

namespace weir::config {
namespace {

constexpr std::size_t kMaxFileBytes = std::size_t{16} << 20;

std::string directory_of(const std::string& path) {
  std::error_code error;
  const std::filesystem::path whole = std::filesystem::absolute(path, error);
  return error ? std::string() : whole.parent_path().string();
}

Dialect dialect_of(const LoadRequest& request, const ReadFile& read) {
  if (request.dialect) return *request.dialect;
  return has_pgbouncer_section(read(request.path).value_or("")) ? Dialect::PgBouncer
                                                                : Dialect::Native;
}

void follow_cpu_quota(Config& config, std::optional<int> quota) {
  // In the other files, the default is the number of usable cores already.
  if (!quota || !is_pgpool_file(config) || config.sources.contains("num_init_children")) return;
  const std::int64_t children = children_under_quota(config, *quota);
  if (std::exchange(config.num_init_children, children) != children)
    config.sources.emplace("num_init_children", "CPU quota");
}

// Gives their values to the parameters whose defaults depend on others.
void settle_defaults(Config& config, const LoadRequest& request, LoadReport& report) {
  if (request.environment.contains(kBackendsVariable)) route_entries_to_nodes(config);
  weigh_listed_nodes_by_role(config, request.environment);
  settle_weights(config);
  follow_cpu_quota(config, request.cpu_quota);
  keep_pgpool_meanings(config);
  settle_server_tls(config);
  settle_patroni_login(config);
  settle_promotion(config);
  if (limit_ssl_to_servers(config))
    report.warn(config.file, 0, "ssl: ssl_cert is not set, so only server connections use TLS");
}

// Reports each conflict at the place that its parameter has its value from.
void reject(const Config& config, const std::vector<Conflict>& conflicts, LoadReport& report) {
  for (const auto& [name, message] : conflicts) {
    const std::string place = config.source_of(name, config.file);
    const std::size_t colon = place.rfind(':');
    int line = 0;
    const char* end = place.data() + place.size();
    const bool in_file = colon != std::string::npos &&
                         std::from_chars(place.data() + colon + 1, end, line).ptr == end;
    report.error(in_file ? place.substr(0, colon) : place, in_file ? line : 0,
                 name.empty() ? message : fmt::format("{}: {}", name, message));
  }
}

void add_notices(const Config& config, const EnvironmentSettings& variables, LoadReport& report) {
  const Config defaults = default_config(config.dialect);
  for (const Parameter& parameter : parameters()) {
    if (!config.sources.contains(std::string(parameter.name))) continue;
    // Saying again what is the default asks for nothing that is missing.
    if (!differs(parameter, config, defaults)) continue;
    if (parameter.effect == Effect::Retired) {
      report.notice(
          fmt::format("parameter {} has no effect: {}", parameter.name, parameter.documentation));
    }
  }
  for (std::string& text : find_surprises(config)) report.notice(std::move(text));
  for (const std::string& name : variables.unknown) {
    report.notice(fmt::format(
        "environment variable {} is ignored: there is no parameter of that name", name));
  }
}

std::unexpected<Error> unreadable(std::string why) {
  return fail(make_error("F0000", std::move(why)));
}

} // namespace

Result<std::string> read_file(const std::string& path) {
  std::error_code error;
  const std::filesystem::file_status status = std::filesystem::status(path, error);
  if (error) return unreadable(error.message());
  if (std::filesystem::is_directory(status)) return unreadable("it is a directory");
  errno = 0;
  std::ifstream file(path, std::ios::binary);
  if (!file) return unreadable(std::generic_category().message(errno));
  std::string text;
  std::array<char, 65536> chunk{};
  while (file.read(chunk.data(), chunk.size()) || file.gcount() > 0) {
    text.append(chunk.data(), static_cast<std::size_t>(file.gcount()));
    // it may be a device
    if (text.size() > kMaxFileBytes) return unreadable("it is larger than 16 MB");
  }
  return text;
}

std::string Config::resolve_path(std::string_view name) const {
  if (name.empty() || name.front() == '/') return std::string(name);
  return (std::filesystem::path(directory) / name).string();
}

std::optional<ConfError> nothing_to_serve(const Config& config) {
  // PgBouncer also starts with an empty [databases] section.
  if (has_nodes(config) || config.dialect == Dialect::PgBouncer ||
      std::ranges::any_of(config.settings.databases,
                          [](auto& entry) { return entry.second.host.has_value(); }))
    return std::nullopt;
  return ConfError{config.file, 0,
                   "no backend node is configured; set backend_hostname0 and backend_port0"};
}

LoadRequest reload_request(const Config& running, SettingPairs console) {
  return {running.file,      pgweir_environment(), running.overrides, running.dialect,
          running.directory, std::move(console),   cpu_quota()};
}

LoadOutcome load_with(const LoadRequest& request, const ReadFile& read) {
  Config config = default_config(dialect_of(request, read));
  const bool is_ini = config.dialect == Dialect::PgBouncer;
  config.file = request.path;
  config.directory = directory_of(is_ini ? "." : request.path);
  if (is_ini && !request.ini_directory.empty()) config.directory = request.ini_directory;
  config.overrides = request.overrides;

  // A later source overrides an earlier one.
  LoadReport report;
  Assigner assigner(config, report);
  const EnvironmentSettings variables = read_environment(request.environment, read);
  if (request.path == kNoFile) {
    for (const auto& [name, value] : defaults_without_file(variables))
      assigner.set(name, value, value, {request.path, 0, "default without a file"});
  } else {
    read_config_files(read, config, assigner, report);
  }
  for (const auto& [variable, parameter, value] : variables.settings)
    assigner.set(parameter, value, value, {"environment variable " + variable, 0, "environment"});
  for (const ConfError& wrong : variables.errors)
    report.error(wrong.file, wrong.line, wrong.message);
  for (const auto& [name, value] : request.overrides)
    assigner.set(name, value, value, {"command line", 0, "command line"});
  for (const auto& [name, value] : request.console)
    name.starts_with(kTenantPrefix) ? assigner.set_tenant(name, value)
                                    : assigner.set_as_written(name, value, {"SET", 0, "console"});
  assigner.finish();
  settle_defaults(config, request, report);

  reject(config, find_conflicts(config), report);
  assigner.check_nodes();
  reject(config, settle_budget(config), report);
  reject(config, settle_on_demand(config), report);
  if (config.synchronous_mode != "off" && !knows_roles(config))
    reject(config,
           {{"synchronous_mode",
             "it requires sr_check_user and backend_clustering_mode = streaming_replication"}},
           report);
  add_notices(config, variables, report);
  return std::move(report).finish(std::move(config));
}

LoadOutcome load(const LoadRequest& request) {
  return load_with(request, read_file);
}

std::map<std::string, std::string> pgweir_environment() {
  std::map<std::string, std::string> variables;
  for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
    const std::string_view text(*entry);
    const std::size_t equals = text.find('=');
    if (!text.starts_with("PGWEIR_") || equals == std::string_view::npos) continue;
    variables.emplace(text.substr(0, equals), text.substr(equals + 1));
  }
  return variables;
}

} // namespace weir::config

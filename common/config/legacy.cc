#include "common/config/legacy.h"

#include <fmt/core.h>

#include "common/base/ascii.h"
#include "common/config/parameter.h"
#include "common/config/units.h"

namespace weir::config {
namespace {

struct Removed {
  std::string_view name; // # stands for a number
  std::string_view reason;
};

constexpr std::string_view kParallel = "pgweir has no parallel query mode";
constexpr std::string_view kHeartbeat = "members detect failures through etcd leases";
constexpr Removed kRemoved[] = {
    {"master_slave_mode", ""},
    {"master_slave_sub_mode", ""},
    {"allow_inet_domain_socket", "use listen_addresses"},
    {"backend_socket_dir", "write the directory in backend_hostnameN"},
    {"debug_level", "use log_min_messages"},
    {"print_timestamp", "use log_line_prefix"},
    {"print_user", "use log_line_prefix"},
    {"pcp_timeout", "pgweir closes idle PCP connections when it reaches its connection limit"},
    {"enable_query_cache", "use memory_cache_enabled"},
    {"replication_timeout", "pgweir does not replicate statements"},
    {"stats_users_prefix", "list the users in stats_users"}, // from Zalando's PgBouncer
    {"parallel_mode", kParallel},
    {"pgpool2_hostname", kParallel},
    {"system_db_hostname", kParallel},
    {"system_db_port", kParallel},
    {"system_db_dbname", kParallel},
    {"system_db_schema", kParallel},
    {"system_db_user", kParallel},
    {"system_db_password", kParallel},
    {"wd_hostname", ""},
    {"wd_port", ""},
    {"other_pgpool_hostname#", ""},
    {"other_pgpool_port#", ""},
    {"other_wd_port#", ""},
    {"heartbeat_destination#", kHeartbeat},
    {"heartbeat_destination_port#", kHeartbeat}};

const Removed* find_removed(const std::string& name) {
  const std::size_t end = name.find_last_not_of("0123456789") + 1;
  const std::string pattern = end == name.size() ? name : name.substr(0, end) + '#';
  const auto* found = std::ranges::find(kRemoved, pattern, &Removed::name);
  return found != std::end(kRemoved) ? found : nullptr;
}

} // namespace

bool LegacyParameters::set(const std::string& name, const std::string& value) {
  if (find_removed(lower(name)) == nullptr) return false;
  values_[lower(name)] = lower(value);
  return true;
}

Result<bool> LegacyParameters::is_on(const std::string& name) const {
  const auto value = values_.find(name);
  if (value == values_.end()) return false;
  Config scratch; // any Boolean parameter serves to parse one
  const Status parsed = set_parameter(scratch, *find_parameter("ssl"), value->second);
  if (!parsed) return invalid_setting(name + ": " + parsed.error().message);
  return scratch.ssl;
}

Status LegacyParameters::apply_mode(Config& config) const {
  if (!values_.contains("master_slave_mode") || config.sources.contains("backend_clustering_mode"))
    return {};
  const Result<bool> on = is_on("master_slave_mode");
  if (!on) return fail(on.error());
  const auto sub_mode = values_.find("master_slave_sub_mode");
  std::string mode = config.replication_mode ? "native_replication" : "raw";
  if (*on) mode = sub_mode == values_.end() ? "stream" : sub_mode->second;
  if (mode == "stream") mode = "streaming_replication";
  if (mode == "logical") mode = "logical_replication";
  const Status set = set_parameter(config, *find_parameter("backend_clustering_mode"), mode);
  if (!set)
    return invalid_setting((*on ? "master_slave_sub_mode: " : "replication_mode: ") +
                           set.error().message);
  config.sources["backend_clustering_mode"] = "master_slave_mode";
  return {};
}

Result<std::int64_t> LegacyParameters::port(const std::string& name, std::int64_t unset) const {
  const auto value = values_.find(name);
  if (value == values_.end()) return unset;
  const auto number = parse_integer(value->second, "");
  if (number && *number >= 1 && *number <= 65534) return *number;
  return invalid_setting(fmt::format("{}: \"{}\" is not a port number", name, value->second));
}

// Each machine lists itself and the others. Sorting gives all of them the same numbers.
Status LegacyParameters::apply_members(Config& config) const {
  constexpr std::string_view kOther = "other_pgpool_hostname";
  const auto own_host = values_.find("wd_hostname");
  if (!config.use_watchdog || !config.pgweirs.empty() || own_host == values_.end()) return {};
  if (own_host->second.empty()) return invalid_setting("wd_hostname must name this machine");
  const PgweirConfig defaults;
  const auto own_port = port("wd_port", defaults.wd_port);
  if (!own_port) return fail(own_port.error());
  const PgweirConfig own{own_host->second, *own_port, config.port};
  std::vector<PgweirConfig> members{own};
  for (const auto& [name, host] : values_) {
    if (!name.starts_with(kOther) || host.empty()) continue;
    const std::string number = name.substr(kOther.size());
    const auto wd_port = port("other_wd_port" + number, defaults.wd_port);
    const auto client_port = port("other_pgpool_port" + number, defaults.pgpool_port);
    if (!wd_port || !client_port) return fail((wd_port ? client_port : wd_port).error());
    members.push_back({host, *wd_port, *client_port});
  }
  std::ranges::sort(members, {}, [](auto& one) { return std::pair(one.hostname, one.wd_port); });
  config.own_member = static_cast<int>(std::ranges::find(members, own) - members.begin());
  config.pgweirs = std::move(members);
  return {};
}

Result<std::vector<std::string>> LegacyParameters::apply(Config& config) const {
  WEIR_TRY(apply_mode(config));
  if (is_on("parallel_mode").value_or(true))
    return invalid_setting(fmt::format("parallel_mode: {}", kParallel));
  WEIR_TRY(apply_members(config));
  std::vector<std::string> notices;
  for (const auto& [name, value] : values_) {
    const std::string_view reason = find_removed(name)->reason;
    if (!reason.empty() && !value.empty())
      notices.push_back(fmt::format("parameter {} has no effect: {}", name, reason));
  }
  return notices;
}

} // namespace weir::config

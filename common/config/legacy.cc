#include "common/config/legacy.h"

#include <fmt/core.h>

#include "common/base/ascii.h"
#include "common/base/sqlstate.h"
#include "common/config/parameter.h"

namespace weir::config {
namespace {

struct Removed {
  std::string_view name; // # stands for a number
  std::string_view reason;
};

constexpr std::string_view kParallel = "pgweir has no parallel query mode";
constexpr std::string_view kMembers =
    "list all members as hostnameN, wd_portN and pgpool_portN, and create pgpool_node_id";
constexpr std::string_view kHeartbeat = "members detect failures through etcd leases";
constexpr Removed kRemoved[] = {
    {"master_slave_mode", ""},
    {"master_slave_sub_mode", ""},
    {"allow_inet_domain_socket", "use listen_addresses"},
    {"backend_socket_dir", "write the directory in backend_hostnameN"},
    {"debug_level", "use log_min_messages"},
    {"print_timestamp", "use log_line_prefix"},
    {"print_user", "use log_line_prefix"},
    {"pcp_timeout", "pgweir closes idle PCP connections when it needs room"},
    {"enable_query_cache", "pgweir has no query cache"},
    {"replication_timeout", "pgweir does not replicate statements"},
    {"parallel_mode", kParallel},
    {"pgpool2_hostname", kParallel},
    {"system_db_hostname", kParallel},
    {"system_db_port", kParallel},
    {"system_db_dbname", kParallel},
    {"system_db_schema", kParallel},
    {"system_db_user", kParallel},
    {"system_db_password", kParallel},
    {"wd_hostname", kMembers},
    {"wd_port", kMembers},
    {"other_pgpool_hostname#", kMembers},
    {"other_pgpool_port#", kMembers},
    {"other_wd_port#", kMembers},
    {"heartbeat_destination#", kHeartbeat},
    {"heartbeat_destination_port#", kHeartbeat}};

const Removed* find_removed(const std::string& name) {
  const std::size_t end = name.find_last_not_of("0123456789") + 1;
  const std::string pattern = end == name.size() ? name : name.substr(0, end) + '#';
  const auto* found = std::ranges::find(kRemoved, pattern, &Removed::name);
  return found != std::end(kRemoved) ? found : nullptr;
}

tl::unexpected<Error> unsupported(std::string message) {
  return fail(make_error(sqlstate::kInvalidParameterValue, std::move(message)));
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
  if (!parsed) return unsupported(name + ": " + parsed.error().message);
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
    return unsupported((*on ? "master_slave_sub_mode: " : "replication_mode: ") +
                       set.error().message);
  config.sources["backend_clustering_mode"] = "master_slave_mode";
  return {};
}

Result<std::vector<std::string>> LegacyParameters::apply(Config& config) const {
  WEIR_TRY(apply_mode(config));
  if (is_on("parallel_mode").value_or(true))
    return unsupported(fmt::format("parallel_mode: {}", kParallel));
  if (config.use_watchdog && config.pgweirs.empty() && values_.contains("wd_hostname"))
    return unsupported(
        fmt::format("wd_hostname and other_pgpool_hostnameN were removed: {}", kMembers));
  std::vector<std::string> notices;
  for (const auto& [name, value] : values_) {
    const std::string_view reason = find_removed(name)->reason;
    if (!reason.empty() && !value.empty())
      notices.push_back(fmt::format("parameter {} has no effect: {}", name, reason));
  }
  return notices;
}

} // namespace weir::config

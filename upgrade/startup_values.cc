#include "upgrade/startup_values.h"

#include <fmt/ranges.h>

#include "common/config/parameter.h"
#include "common/config/pgbouncer.h"
#include "common/config/topology.h"

namespace weir::upgrade {
namespace {

constexpr std::string_view kMembers = "the watchdog's members";
constexpr std::string_view kOwnId = "pgpool_node_id";

constexpr std::string_view kFixed[] = {
    // The sockets and files stay as they are.
    "listen_addresses", "port", "standby_port", "listen_backlog", "listen_backlog_multiplier",
    "so_reuseport", "unix_socket_directories", "unix_socket_group", "unix_socket_permissions",
    "pcp_listen_addresses", "pcp_port", "pcp_socket_dir", "http_listen_addresses", "http_port",
    "pid_file_name", "work_dir", "user",
    // The sessions' connections and cancel keys depend on these.
    "backend_clustering_mode", "peer_id",
    // So do the lease, the etcd process and the virtual IP.
    "budget_coordination", "use_watchdog", "wd_role", "wd_etcd", "wd_etcd_endpoints",
    "wd_etcd_prefix", "wd_etcd_directory", "wd_authkey", "wd_listen_address",
    "wd_heartbeat_deadtime", "delegate_ip", "if_cmd_path", "if_up_cmd", "if_down_cmd", kMembers,
    kOwnId};

std::string value_of(const config::Config& config, const config::Parameter& parameter) {
  return parameter.kind == config::Kind::SECRET ? config::field_of<std::string>(config, parameter)
                                                : config::show_parameter(config, parameter);
}

} // namespace

Pairs startup_values(const config::Config& config) {
  Pairs values;
  for (const config::Parameter& parameter : config::parameters()) {
    if (parameter.context == config::Context::Startup)
      values.emplace_back(parameter.name, value_of(config, parameter));
  }
  if (!config.use_watchdog) return values;
  std::string members;
  for (const config::PgweirConfig& member : config.pgweirs)
    members += fmt::format("{}:{} ", member.hostname, member.wd_port);
  values.emplace_back(kMembers, members);
  values.emplace_back(kOwnId, std::to_string(config::read_own_id(config).value_or(-1)));
  return values;
}

Status check_startup_values(const Pairs& running, const config::Config& next) {
  std::vector<std::string> changed;
  for (const auto& [name, value] : startup_values(next)) {
    const auto before = std::ranges::find(running, name, &Pairs::value_type::first);
    if (before != running.end() && before->second != value && std::ranges::contains(kFixed, name))
      changed.emplace_back(config::name_in_file(next, name));
  }
  if (changed.empty()) return {};
  return invalid_setting(fmt::format("an upgrade cannot change {}", fmt::join(changed, ", ")),
                         "Undo that in the file, or restart pgweir.");
}

void restore_startup_values(const Pairs& running, config::Config& config) {
  for (const auto& [name, value] : running) {
    const config::Parameter* parameter = config::find_parameter(name);
    if (parameter == nullptr || value_of(config, *parameter) == value) continue;
    if (parameter->kind == config::Kind::SECRET) {
      config::field_of<std::string>(config, *parameter) = value;
    } else {
      std::ignore =
          config::set_parameter(config, *parameter, value); // this program has accepted it
    }
  }
}

} // namespace weir::upgrade

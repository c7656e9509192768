#include "parent/failover_warnings.h"

#include <algorithm>
#include <fmt/format.h>

#include "cluster/standbys/conninfo.h"
#include "common/base/ascii.h"
#include "common/base/findings.h"
#include "common/config/topology.h"
#include "common/security/service_password.h"
#include "common/security/token_source.h"
#include "parent/state_directory.h"

namespace weir::cli {
namespace {

// A host whose loss can leave a lone member without a primary; empty if there is none. Names are
// not resolved.
std::string fatal_machine(const config::Config& config) {
  if (!config::is_pair(config) || !config.wd_fence_command.empty()) return {};
  for (const config::PgweirConfig& member : config.pgweirs) {
    const auto runs_there = [&member](const config::BackendConfig& node) {
      return node.port != 0 && lower(node.hostname) == lower(member.hostname);
    };
    if (!cluster::is_local_host(member.hostname) &&
        std::ranges::any_of(config.backends, runs_there))
      return member.hostname;
  }
  return {};
}

void add_majority_warnings(const config::Config& config, std::vector<std::string>& warnings) {
  if (config.wd_remove_shutdown_nodes)
    warnings.emplace_back(
        "wd_remove_shutdown_nodes keeps a minority of the members serving only while the machines "
        "of the stopped members are up and refuse connections to etcd. The minority promotes no "
        "standby, and does not serve after its own restart. Use an external etcd to avoid that");
  for (const auto& [name, seconds] :
       {std::pair{"wd_lost_node_removal_timeout", config.wd_lost_node_removal_timeout},
        {"wd_no_show_node_removal_timeout", config.wd_no_show_node_removal_timeout}}) {
    if (seconds > 0)
      warnings.push_back(fmt::format(
          "{} does not lower the quorum, because a member that seems lost may still be serving. "
          "Writes and the virtual IP need a majority of all members, or an external etcd",
          name));
  }
}

} // namespace

std::vector<std::string> failover_warnings(const config::Config& config) {
  std::vector<std::string> warnings;
  const bool has_standbys = config::knows_roles(config) && config.backends.size() > 1;
  if (config::lacks_promotion_choice(config))
    warnings.push_back(findings::finding<findings::Kind::AutoPromoteUnset>().message());
  const std::string state_directory = config.resolve_path(config.work_dir);
  const bool fences = has_standbys && (config.auto_promote || config::has_failover_command(config));
  if ((fences || config.use_watchdog) && is_volatile(state_directory))
    warnings.push_back(fmt::format(
        "\"{}\" may be emptied at boot, and pgweir could then write to a replaced primary. Set work_dir "
        "to a persistent directory",
        state_directory));
  const bool runs_etcd = config.use_watchdog && config.wd_etcd == "managed";
  if (runs_etcd && config.pgweirs.size() == 2 && !config::is_pair(config))
    warnings.emplace_back(
        "this pair stops serving when either member fails. To avoid that it needs "
        "streaming_replication mode with sr_check_user, or a witness");
  if (const std::string host = fences ? fatal_machine(config) : ""; !host.empty())
    warnings.push_back(fmt::format(
        "{} runs both a member of this pair and a database server. If it fails while it has the "
        "primary, the other member promotes no standby and has no virtual IP. Add a third machine "
        "with wd_role = witness, or set wd_fence_command",
        host));
  if (runs_etcd && config.pgweirs.size() > 2) add_majority_warnings(config, warnings);
  return warnings;
}

std::string check_password_warning(const config::Config& config,
                                   const security::Settings& security) {
  const bool is_shared = !config.sr_check_user.empty();
  for (const config::BackendConfig& node : config.backends) {
    const std::string& user = is_shared ? config.sr_check_user : node.health_check_user;
    if (!node.is_configured() || security::uses_token(config, user)) continue;
    const auto password = auth::service_password(
        security.passwords, user, is_shared ? config.sr_check_password : node.health_check_password,
        security.password_key);
    if (password) continue;
    const bool fails_over = config::configured_nodes(config) > 1 &&
                            (config.auto_promote || config::has_failover_command(config));
    return fmt::format(
        "{} if the servers request a password from the check user \"{}\", because {}",
        fails_over ? "failover is off" : "the health checks cannot log in", user,
        password.error().message);
  }
  return {};
}

} // namespace weir::cli

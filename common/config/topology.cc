#include "common/config/topology.h"

#include <fmt/format.h>

#include <algorithm>
#include <fstream>

#include "common/base/number.h"
#include "common/base/sqlstate.h"

namespace weir::config {

int configured_nodes(const Config& config) {
  return static_cast<int>(std::ranges::count_if(config.backends, &BackendConfig::is_configured));
}

bool has_failover_command(const Config& config) {
  return !config.failover_command.empty() || !config.primary_failover_command.empty();
}

bool knows_roles(const Config& config) {
  return config.backend_clustering_mode == "streaming_replication" &&
         (!config.sr_check_user.empty() || !config.health_check_user.empty());
}

std::chrono::seconds server_name_ttl(const Config& config) {
  const bool follows_checks =
      config.address_check_period > 0 && !config.sources.contains("dns_max_ttl");
  return std::chrono::seconds(follows_checks
                                  ? std::min(config.address_check_period, config.dns_max_ttl)
                                  : config.dns_max_ttl);
}

Result<int> own_id(std::string_view text, const Config& config) {
  const std::size_t begin = std::min(text.find_first_not_of(" \t\r\n"), text.size());
  text = text.substr(begin, text.find_last_not_of(" \t\r\n") + 1 - begin);
  const auto id = parse_number<int>(text);
  if (!id)
    return fail(make_fatal(sqlstate::kInvalidParameterValue,
                           "the file pgpool_node_id must contain this member's number"));
  if (!is_listed(*id, config))
    return fail(
        make_fatal(sqlstate::kInvalidParameterValue,
                   fmt::format("pgpool_node_id is {}, but hostname{} is not set", *id, *id)));
  return *id;
}

Result<int> read_own_id(const Config& config) {
  if (config.own_member) return *config.own_member;
  const std::string path = config.resolve_path("pgpool_node_id");
  std::ifstream file(path);
  if (!file)
    return fail(make_fatal(sqlstate::kInvalidParameterValue,
                           fmt::format("cannot read \"{}\": use_watchdog needs this file, which "
                                       "must contain this member's number (N of hostnameN)",
                                       path)));
  std::string text;
  std::getline(file, text);
  return own_id(text, config);
}

bool is_pair(const Config& config) {
  return config.use_watchdog && config.wd_etcd == "managed" && config.pgweirs.size() == 2 &&
         knows_roles(config);
}

bool is_listed(int id, const Config& config) {
  return id >= 0 && id < std::ssize(config.pgweirs) &&
         !config.pgweirs[static_cast<std::size_t>(id)].hostname.empty();
}

} // namespace weir::config

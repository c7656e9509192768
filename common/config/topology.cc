#include "common/config/topology.h"

#include <fmt/format.h>

#include <algorithm>
#include <fstream>

#include "common/base/number.h"
#include "common/base/sqlstate.h"
#include "common/config/database_route.h"
#include "common/config/foreign_files.h"

namespace weir::config {
namespace {

bool may_have_standbys(const Config& config) {
  return knows_roles(config) && (configured_nodes(config) > 1 || wants_discovery(config));
}

// With these settings, Pgpool-II never fails over.
bool disables_failover(const Config& config) {
  const bool checks_health = std::ranges::any_of(
      config.backends, [](const BackendConfig& node) { return node.health_check_period > 0; });
  return !checks_health && !config.failover_on_backend_error &&
         !config.failover_on_backend_shutdown;
}

} // namespace

int configured_nodes(const Config& config) {
  return static_cast<int>(std::ranges::count_if(config.backends, &BackendConfig::is_configured));
}

bool has_failover_command(const Config& config) {
  return !config.failover_command.empty() || !config.primary_failover_command.empty();
}

bool fails_over_by_command(const Config& config) {
  const bool is_off = is_pgpool_file(config) && disables_failover(config) && !config.auto_promote;
  return has_failover_command(config) && !is_off;
}

bool promotes_standbys(const Config& config) {
  return config.auto_promote && may_have_standbys(config) && !has_failover_command(config) &&
         !follows_patroni(config);
}

bool repoints_standbys(const Config& config) {
  return config.sources.contains("auto_promote") ? config.auto_promote
                                                 : fails_over_by_command(config);
}

bool lacks_promotion_choice(const Config& config) {
  const bool has_choice = config.sources.contains("auto_promote") || has_failover_command(config) ||
                          follows_patroni(config);
  const bool any_may_fail_over = std::ranges::any_of(config.backends, [](const auto& node) {
    return node.is_configured() && node.allow_to_failover;
  });
  const bool never_promotes = config.dialect != Dialect::Native || disables_failover(config) ||
                              (has_nodes(config) && !any_may_fail_over);
  return may_have_standbys(config) && !has_choice && !never_promotes;
}

bool implies_synchronous_mode(const Config& config) {
  return config.source_of("synchronous_mode") == "auto_promote";
}

std::vector<std::string> sites_of(const Config& config) {
  const auto first = std::ranges::find_if(config.backends, &BackendConfig::is_configured);
  const bool has_several = std::ranges::any_of(config.backends, [&](const BackendConfig& node) {
    return node.is_configured() && node.site != first->site;
  });
  std::vector<std::string> sites;
  for (const BackendConfig& node : config.backends) {
    if (has_several) sites.push_back(node.site);
  }
  return sites;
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

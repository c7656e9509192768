#include "common/config/consistency.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "common/base/io/url_text.h"
#include "common/base/text.h"
#include "common/config/database_route.h"
#include "common/config/foreign_files.h"
#include "common/config/redirect.h"
#include "common/config/statement_limits.h"
#include "common/config/syntax/object_pair.h"
#include "common/config/syntax/pattern.h"
#include "common/config/tenants.h"
#include "common/config/topology.h"

namespace weir::config {
namespace {

using NamedList = std::pair<const char*, std::vector<std::string> Config::*>;

constexpr std::array kListsOfPatterns{
    NamedList{"read_only_function_list", &Config::read_only_function_list},
    NamedList{"write_function_list", &Config::write_function_list},
    NamedList{"session_safe_function_list", &Config::session_safe_function_list},
    NamedList{"cache_safe_memqcache_table_list", &Config::cache_safe_memqcache_table_list},
    NamedList{"cache_unsafe_memqcache_table_list", &Config::cache_unsafe_memqcache_table_list},
    NamedList{"primary_routing_query_pattern_list", &Config::primary_routing_query_pattern_list}};
constexpr std::array kListsOfRedirects{
    NamedList{"app_name_redirect_preference_list", &Config::app_name_redirect_preference_list},
    NamedList{"database_redirect_preference_list", &Config::database_redirect_preference_list},
    NamedList{"user_redirect_preference_list", &Config::user_redirect_preference_list}};

void check_reachable(const Config& config, std::vector<Conflict>& out) {
  if (config.listen_addresses.empty() && config.unix_socket_directories.empty()) {
    out.push_back(
        {"",
         "listen_addresses and unix_socket_directories are both empty, so no client could connect"});
  }
  if (config.max_client_conn > 0 && config.reserved_connections >= config.max_client_conn) {
    out.push_back(
        {"",
         fmt::format(
             "reserved_connections ({}) is not less than max_client_conn ({}), so no client could connect",
             config.reserved_connections, config.max_client_conn)});
  }
}

void check_list_entries(const Config& config, std::vector<Conflict>& out) {
  for (const auto& [name, list] : kListsOfPatterns) {
    for (const std::string& text : config.*list) {
      if (const auto pattern = Pattern::compile(text); !pattern)
        out.push_back({name, fmt::format("\"{}\" is not a valid regular expression: {}", text,
                                         pattern.error().message)});
    }
  }
  for (const std::string& text : config.dml_adaptive_object_relationship_list) {
    if (const auto pair = parse_object_pair(text); !pair)
      out.push_back({"dml_adaptive_object_relationship_list", pair.error().message});
  }
  for (const std::string& text : config.statement_limits) {
    if (const auto limit = parse_statement_limit(text); !limit)
      out.push_back({"statement_limits", limit.error().message});
  }
  for (const auto& [name, list] : kListsOfRedirects) {
    for (const std::string& text : config.*list) {
      const auto entry = parse_redirect(text);
      if (!entry) out.push_back({name, entry.error().message});
    }
  }
}

void check_accepted_losses(const Config& config, std::vector<Conflict>& out) {
  for (const std::string& kind : config.accept_loss) {
    if (kind != "slots" && kind != "subscriptions" && kind != "unlogged")
      out.push_back({"accept_loss",
                     fmt::format("\"{}\" is not one of slots, subscriptions and unlogged", kind)});
  }
}

// A node without a site would count as remote, and could confirm commits beside the primary.
void check_sites(const Config& config, std::vector<Conflict>& out) {
  const std::vector<std::string> sites = sites_of(config);
  for (std::size_t id = 0; id < sites.size(); ++id) {
    if (config.backends[id].is_configured() && sites[id].empty())
      out.push_back(
          {"", fmt::format("backend_site{} is not set, although other nodes have a site", id)});
  }
}

void check_watchdog_members(const Config& config, std::vector<Conflict>& out) {
  std::set<std::pair<std::string, std::int64_t>> addresses;
  for (std::size_t id = 0; id < config.pgweirs.size(); ++id) {
    const PgweirConfig& member = config.pgweirs[id];
    if (!member.hostname.empty() && !addresses.emplace(member.hostname, member.wd_port).second)
      out.push_back(
          {fmt::format("hostname{}", id), "another watchdog member has the same host and wd_port"});
  }
  if (addresses.empty())
    out.push_back({"use_watchdog",
                   "no watchdog members are configured; set hostname0, wd_port0 and pgpool_port0"});
  if (config.wd_etcd == "external" && config.wd_etcd_endpoints.empty())
    out.push_back({"wd_etcd", "external requires wd_etcd_endpoints, which is empty"});
}

void note_missing_redirect_nodes(const Config& config, std::vector<std::string>& out) {
  for (const auto& [name, list] : kListsOfRedirects) {
    for (const std::string& text : config.*list) {
      const auto entry = parse_redirect(text);
      if (!entry || entry->redirect.to != Redirect::To::Node) continue;
      const auto id = static_cast<std::size_t>(entry->redirect.node);
      if (id >= config.backends.size() || !config.backends[id].is_configured())
        out.push_back(fmt::format("{}: node {} in \"{}\" is not configured", name, id, text));
    }
  }
}

void note_direct_entry(const Config& config, std::vector<std::string>& out) {
  if (!has_nodes(config)) return;
  for (const auto& [name, line] : config.settings.databases) {
    if (!line.host || node_of_route(config, *database_route(config, name)) < 0) continue;
    return out.push_back(
        fmt::format("[databases] {} has host=, so it has no read/write splitting or failover; "
                    "remove host= and port= to use the backend nodes",
                    name));
  }
}

} // namespace

std::vector<Conflict> find_conflicts(const Config& config) {
  std::vector<Conflict> conflicts;
  check_reachable(config, conflicts);
  check_list_entries(config, conflicts);
  check_accepted_losses(config, conflicts);
  check_sites(config, conflicts);
  if (config.primary_weight < 0 && config.primary_weight != -1)
    conflicts.push_back({"primary_weight", "must be 0 or more, or -1 to use backend_weightN"});
  if (config.standby_port == config.port || config.standby_port == config.pcp_port)
    conflicts.push_back({"standby_port", "must differ from port and pcp_port"});
  if (config.use_watchdog) check_watchdog_members(config, conflicts);
  return conflicts;
}

void settle_weights(Config& config) {
  // Without streaming replication, pgweir cannot tell whether another node has a write.
  const bool splits_by_default =
      !is_foreign_file(config) && config.backend_clustering_mode == "streaming_replication";
  for (std::size_t id = 0; splits_by_default && id < config.backends.size(); ++id) {
    BackendConfig& node = config.backends[id];
    if (node.is_configured() && !config.sources.contains(fmt::format("backend_weight{}", id)))
      node.weight = 1;
  }
  // A default must not replace a weight that was written for the primary.
  const auto first = config.sources.find("backend_weight0");
  if (first == config.sources.end() || config.primary_weight < 0) return;
  if (config.sources.emplace("primary_weight", first->second).second) config.primary_weight = -1;
}

void settle_server_tls(Config& config) {
  if (config.server_tls_ca_file != "system") return;
  if (config.sources.emplace("server_tls_sslmode", "server_tls_ca_file").second)
    config.server_tls_sslmode = "verify-full";
}

void settle_patroni_login(Config& config) {
  for (std::string& url : config.patroni_urls) {
    const std::size_t end = url.rfind('@');
    if (end == std::string::npos) continue;
    const std::size_t scheme = url.find("://");
    const std::size_t begin = scheme < end ? scheme + 3 : 0;
    std::string_view login = std::string_view(url).substr(begin, end - begin);
    config.patroni_user = percent_decoded(take_until(login, ':'));
    config.patroni_password = percent_decoded(login);
    config.sources.emplace("patroni_user", "patroni_urls");
    config.sources.emplace("patroni_password", "patroni_urls");
    url.erase(begin, end + 1 - begin);
  }
}

void settle_promotion(Config& config) {
  if (!promotes_standbys(config)) return;
  if (config.sources.emplace("synchronous_mode", "auto_promote").second)
    config.synchronous_mode = "on";
}

std::vector<Conflict> settle_budget(Config& config) {
  std::vector<Conflict> conflicts;
  if (const auto overlap = index_tenants(config.settings))
    conflicts.push_back({std::string(kTenantPrefix) + overlap->second,
                         fmt::format("it overlaps with tenant {}", overlap->first)});
  const auto cap = budget_cap(config);
  if (!cap) conflicts.push_back({"connection_budget", "it must be auto or a number above 0"});
  const bool has_budget = cap != kNoLimit || !config.settings.tenants.empty();
  if (config.budget_coordination == "auto" && config.use_watchdog && has_budget)
    config.budget_coordination = "etcd";
  if (!shares_budget(config)) return conflicts;
  if (!config.use_watchdog && config.wd_etcd_endpoints.empty())
    conflicts.push_back({"budget_coordination", "etcd requires wd_etcd_endpoints or use_watchdog"});
  if (config.sr_check_user.empty() && config.health_check_user.empty())
    conflicts.push_back({"budget_coordination", "a shared budget requires sr_check_user"});
  return conflicts;
}

std::vector<Conflict> settle_on_demand(Config& config) {
  if (!config.connect_on_demand) return {};
  if (!config.sources.contains("connection_life_time")) config.connection_life_time = 1;
  // After a pause in the checks, a proxy could take a replaced primary for the current one.
  const std::pair<bool, const char*> needs_checks[] = {
      {configured_nodes(config) > 1, "more than one node"},
      {config.backend_discovery != "off", "backend_discovery"},
      {follows_patroni(config), "patroni_urls"},
      {config.use_watchdog, "use_watchdog"},
      {config.synchronous_mode != "off", "synchronous_mode"}};
  std::vector<Conflict> conflicts;
  for (const auto& [is_used, feature] : needs_checks) {
    if (is_used)
      conflicts.push_back(
          {"connect_on_demand",
           fmt::format("it cannot be used with {}, which needs constant health checks", feature)});
  }
  return conflicts;
}

std::vector<std::string> find_surprises(const Config& config) {
  std::vector<std::string> notices;
  if (config.connect_on_demand && (config.connection_life_time == 0 || config.min_pool_size > 0))
    notices.emplace_back("connect_on_demand is on, but idle server connections stay open because "
                         "connection_life_time is 0 or min_pool_size is above 0");
  const bool sees_only_own_writes =
      config.causal_reads == "global" || config.causal_reads == "session";
  if (config.so_reuseport && sees_only_own_writes)
    notices.push_back(
        fmt::format("so_reuseport is on and causal_reads is {}, so a read may miss a write "
                    "through another instance; remove causal_reads to prevent that",
                    config.causal_reads));
  note_missing_redirect_nodes(config, notices);
  note_direct_entry(config, notices);
  const bool limits_delay = config.delay_threshold > 0 || config.delay_threshold_by_time > 0;
  if (limits_delay && config.sr_check_period == 0) {
    notices.emplace_back("sr_check_period is 0, so replication lag is not measured and the delay "
                         "threshold has no effect");
  }
  const bool balances = config.load_balance_mode && config.backend_clustering_mode != "raw" &&
                        configured_nodes(config) > 1;
  const auto has_weight = [](const BackendConfig& node) {
    return node.is_configured() && node.weight > 0;
  };
  // With a positive primary_weight, reads on the primary alone are deliberate.
  const bool discovers_readers = wants_discovery(config) && config.backend_discovery_weight > 0;
  const bool has_readers = discovers_readers || std::ranges::any_of(config.backends, has_weight);
  if (balances && config.primary_weight <= 0 && !has_readers) {
    notices.emplace_back("every backend_weightN is 0, so all reads go to the "
                         "primary; set it to 1 for each node that should serve reads");
  }
  return notices;
}

} // namespace weir::config

#include "tools/doctor/doctor_patroni.h"

#include <algorithm>

#include "cluster/discovery/discovery.h"
#include "common/config/topology.h"

namespace weir::tools {
namespace {

config::Config with_members(const config::Config& config, const cluster::PatroniCluster& cluster) {
  if (config::discovery_mode(config) != config::DiscoveryMode::Patroni) return config;
  config::Discovered found = config::fit_discovered(cluster::read_discovered(config), config);
  // The file may name the members by other addresses, which only a login would reveal.
  const bool adds_members = config::configured_nodes(config) == 0;
  for (const cluster::PatroniMember& member : cluster.members) {
    const auto is_member = [&](const auto& node) { return node.second.server == member.server; };
    if (!adds_members || !member.runs() || !member.server ||
        std::ranges::any_of(found.nodes, is_member))
      continue;
    if (const auto id = config::free_node_number(config, found, std::nullopt))
      found.nodes[*id] = {*member.server, member.name};
  }
  return config::with_discovered(config, found);
}

} // namespace

config::Config check_patroni(const config::Config& config, const security::Settings& settings,
                             DoctorReport& report) {
  if (!config::follows_patroni(config)) return config;
  const Result<cluster::PatroniCluster> cluster =
      cluster::query_patroni(config, settings.patroni_tls, cluster::read_discovered(config));
  if (!cluster) {
    report.problem("no address of patroni_urls gives a valid reply: " + cluster.error().message,
                   "check Patroni, and compare its restapi.connect_address with patroni_urls");
    return with_members(config, {});
  }
  const cluster::PatroniMember* leader = cluster->leader();
  report.check(leader != nullptr,
               fmt::format("Patroni reports {} members, and {}", cluster->members.size(),
                           leader != nullptr ? "the leader is " + leader->name : "no leader"),
               "see \"patronictl list\"");
  if (cluster->paused) report.add(findings::finding<findings::Kind::PatroniPaused>());
  return with_members(config, *cluster);
}

} // namespace weir::tools

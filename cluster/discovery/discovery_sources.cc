#include "cluster/discovery/discovery_sources.h"

#include <fmt/format.h>

#include <algorithm>

namespace weir::cluster {
namespace {

constexpr std::chrono::seconds kSendersTimeout{5};

// The standbys that have caught up, and rows that the role may not read. pg_basebackup and
// pg_receivewal report no replay position, and a logical sender is connected to a database.
constexpr const char* kSendersQuery =
    "SELECT r.state, pg_catalog.host(r.client_addr), r.application_name "
    "FROM pg_catalog.pg_stat_replication r JOIN pg_catalog.pg_stat_activity a USING (pid) "
    "WHERE a.datid IS NULL AND (r.state IS NULL OR (r.state = 'streaming' "
    "AND r.replay_lsn IS NOT NULL AND r.client_addr IS NOT NULL)) ORDER BY r.backend_start";

int default_discovery_port(const config::Config& config, const shmem::NodeView& view) {
  constexpr int kPostgresPort = 5432;
  if (config.backend_discovery_port != 0) return static_cast<int>(config.backend_discovery_port);
  if (view.has(view.primary)) return view.at(view.primary).port;
  for (int id = 0; id < view.count; ++id) {
    if (view.at(id).port != 0) return view.at(id).port;
  }
  const auto entries = config::entry_servers(config);
  return entries.size() == 1 ? entries.begin()->port : kPostgresPort;
}

std::string discovery_host(const config::Config& config) {
  if (!config.backend_discovery_host.empty()) return config.backend_discovery_host;
  const bool has_first = !config.backends.empty() && !config.backends[0].discovered &&
                         !config.backends[0].hostname.starts_with('/');
  return has_first ? config.backends[0].hostname : "";
}

// Standbys that share an address and a port look like one candidate, so only a count reveals them.
bool has_hidden_standbys(const std::vector<DiscoveryCandidate>& senders,
                         const shmem::NodeView& view) {
  if (senders.empty()) return false;
  const auto standbys = std::count_if(view.nodes.begin(), view.nodes.begin() + view.count,
                                      [](const shmem::Node& node) { return node.port != 0; }) -
                        1;
  return std::ssize(senders) > standbys && std::ranges::all_of(senders, [&](const auto& sender) {
           return is_node_address(view, sender.server);
         });
}

} // namespace

SourceListing list_members(const PatroniCluster* cluster, const shmem::NodeView& view) {
  if (cluster == nullptr) return {};
  SourceListing listing{.candidates = {}, .works = true, .problems = {}};
  for (const PatroniMember& member : cluster->members) {
    // A member that is being created would only fail its probes.
    if (!member.server || (!member.runs() && !is_node_address(view, *member.server))) continue;
    listing.candidates.push_back(
        {.server = *member.server, .application_name = member.name, .api_url = member.api_url});
  }
  return listing;
}

void DiscoverySources::refresh(const config::Config& config, const shmem::NodeView& view,
                               const security::ServiceCredentials& credentials) {
  if (config::discovery_mode(config) == config::DiscoveryMode::Replication)
    return query_senders(config, view, credentials);
  upstreams_.clear();
  look_up(config);
}

void DiscoverySources::reset() {
  upstreams_.clear();
  lookup_.reset();
  looking_up_ = false;
  addresses_.reset();
}

// The standbys are queried too, because other standbys may stream from them.
void DiscoverySources::query_senders(const config::Config& config, const shmem::NodeView& view,
                                     const security::ServiceCredentials& credentials) {
  const auto is_upstream = [&](int id) {
    return view.has(id) && view.at(id).status == shmem::NodeStatus::Up &&
           (id == view.primary || view.at(id).role == shmem::NodeRole::Standby);
  };
  std::erase_if(upstreams_, [&](const auto& entry) { return !is_upstream(entry.first); });
  for (int id = 0; id < view.count; ++id) {
    if (!is_upstream(id)) continue;
    Upstream& upstream = upstreams_[id];
    const ServerLogin login =
        security::service_login(config, view, id, credentials, security::ServiceRole::Monitor);
    if (upstream.query == nullptr || !is_same_login(upstream.login, login)) {
      upstream.query = std::make_unique<ServerQuery>(loop_, login);
      if (upstream.login.address != login.address) upstream.senders.reset();
      upstream.login = login;
    }
    if (upstream.query->busy()) continue;
    upstream.query->ask(kSendersQuery, kSendersTimeout,
                        [&upstream](Result<SqlRows> rows) { upstream.senders = std::move(rows); });
  }
}

void DiscoverySources::look_up(const config::Config& config) {
  if (const std::string host = discovery_host(config); host != host_) {
    reset();
    host_ = host;
  }
  if (looking_up_ || host_.empty()) return;
  looking_up_ = true;
  lookup_ = std::make_unique<HostLookup>(
      loop_, host_,
      [this](const Result<Addresses>& found) {
        addresses_ = found;
        looking_up_ = false;
      },
      config.resolve_path(config.resolv_conf));
}

SourceListing DiscoverySources::listing(const config::Config& config,
                                        const shmem::NodeView& view) const {
  return config::discovery_mode(config) == config::DiscoveryMode::Dns ? list_addresses(config, view)
                                                                      : list_senders(config, view);
}

SourceListing DiscoverySources::list_senders(const config::Config& config,
                                             const shmem::NodeView& view) const {
  SourceListing listing;
  const int default_port = default_discovery_port(config, view);
  for (const auto& [id, upstream] : upstreams_) {
    if (!upstream.senders) continue;
    const Result<SqlRows>& rows = *upstream.senders;
    if (!rows) {
      if (id == view.primary)
        listing.problems.push_back("cannot read the primary's pg_stat_replication: " +
                                   rows.error().message);
      continue;
    }
    if (std::ranges::any_of(*rows, [](const SqlRow& row) { return !row.at(0); })) {
      listing.problems.push_back(fmt::format(
          "role \"{0}\" may not read the standbys' addresses; run GRANT pg_monitor TO \"{0}\"",
          upstream.login.user));
      continue;
    }
    listing.works = listing.works || id == view.primary;
    for (const SqlRow& row : *rows) {
      const std::string name = row.at(2).value_or("");
      const int port = port_in_application_name(name).value_or(default_port);
      // The health check finds a node's row by this name, so it must identify one.
      const bool is_unique =
          std::ranges::count(*rows, row.at(2), [](const SqlRow& one) { return one.at(2); }) == 1;
      listing.candidates.push_back({{row.at(1).value_or(""), port},
                                    DiscoveryCandidate::Origin::Source,
                                    is_unique ? name : ""});
    }
  }
  if (has_hidden_standbys(listing.candidates, view))
    listing.problems.emplace_back(
        "a standby shares its address with another node, and its port is unknown; end its "
        "cluster_name with \":PORT\", or set backend_discovery_port");
  return listing;
}

SourceListing DiscoverySources::list_addresses(const config::Config& config,
                                               const shmem::NodeView& view) const {
  SourceListing listing;
  if (discovery_host(config).empty())
    listing.problems.emplace_back("backend_discovery = dns requires backend_discovery_host");
  if (!addresses_) return listing;
  listing.works = addresses_->has_value();
  if (!listing.works) {
    listing.problems.push_back(
        fmt::format("cannot resolve \"{}\", so the nodes stay as they are: {}", host_,
                    addresses_->error().message));
    return listing;
  }
  Addresses sorted = **addresses_;
  std::ranges::sort(sorted); // name servers rotate their answers
  for (const std::string& address : sorted)
    listing.candidates.push_back({{address, default_discovery_port(config, view)}});
  return listing;
}

} // namespace weir::cluster

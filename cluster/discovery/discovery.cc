#include "cluster/discovery/discovery.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "cluster/status_file.h"
#include "common/base/io/files.h"
#include "common/base/log.h"
#include "common/config/loader.h"
#include "common/config/tenants.h"
#include "common/config/topology.h"

namespace weir::cluster {
namespace {

constexpr std::chrono::minutes kProblemMemory{10};
// Each candidate can have a connection of the parent.
constexpr std::size_t kMostCandidates = 256;

std::string discovered_path(const config::Config& config) {
  return config.resolve_path(config.work_dir) + "/discovered_nodes";
}

// Why discovery cannot run although it is requested; empty if it can.
std::string_view discovery_obstacle(const config::Config& config) {
  if (config.use_watchdog) return "the members of use_watchdog must have the same node numbers";
  if (config::shares_budget(config))
    return "the proxies of a shared connection budget must have the same node numbers";
  if (config::discovery_mode(config) == config::DiscoveryMode::Off)
    return "it requires backend_clustering_mode = streaming_replication";
  if (!config::knows_roles(config))
    return "it has no role to log in with; set sr_check_user and sr_check_password, or auth_user";
  return {};
}

} // namespace

config::Discovered read_discovered(const config::Config& config) {
  if (config::discovery_mode(config) == config::DiscoveryMode::Off) return {};
  return config::parse_discovered(config::read_file(discovered_path(config)).value_or(""));
}

void Discovery::tick(const config::Config& config, const shmem::NodeView& view,
                     const std::vector<shmem::Observation>& seen,
                     const security::ServiceCredentials& credentials) {
  if (!owner_.accepts_discovered()) return;
  const Monotonic now = monotonic_now();
  std::erase_if(problems_, [&](const auto& entry) { return now - entry.second > kProblemMemory; });
  const bool is_requested = config::wants_discovery(config);
  if (!is_requested && !stored_) return;
  const std::string path = discovered_path(config);
  if (const std::string_view obstacle = discovery_obstacle(config); obstacle.empty()) {
    discover({config, view, seen, {}, false, now}, credentials);
  } else {
    if (is_requested) warn_once(fmt::format("discovery is disabled, because {}", obstacle));
    sources_.reset();
    probes_.reset();
    memory_ = {};
  }
  store(path);
}

int Discovery::node_of(const config::ServerAddress& server, const NodeTableWriter& nodes) const {
  const int node = node_at(nodes.view(), server);
  const std::optional<ServerIdentity> identity = probes_.identity_of(server);
  return node < 0 && identity ? node_with(nodes.observations(), *identity) : node;
}

void Discovery::discover(DiscoveryFacts facts, const security::ServiceCredentials& credentials) {
  const bool by_patroni = config::discovery_mode(facts.config) == config::DiscoveryMode::Patroni;
  const SourceListing listing = by_patroni ? list_members(patroni_.current(), facts.view)
                                           : sources_.listing(facts.config, facts.view);
  by_patroni ? sources_.reset() : sources_.refresh(facts.config, facts.view, credentials);
  for (const config::ServerAddress& server : config::entry_servers(facts.config))
    facts.candidates.push_back({server, DiscoveryCandidate::Origin::Entry});
  facts.candidates.resize(std::min(facts.candidates.size(), kMostCandidates / 2));
  facts.candidates.insert(facts.candidates.end(), listing.candidates.begin(),
                          listing.candidates.end());
  facts.source_works = listing.works && facts.candidates.size() <= kMostCandidates;
  facts.candidates.resize(std::min(facts.candidates.size(), kMostCandidates));

  for (const std::string& problem : listing.problems) warn_once(problem);
  for (const std::string& failure : probes_.update(facts, credentials)) warn_once(failure);
  // The first nodes decide which cluster is meant, so that must not depend on the fastest answer.
  if (facts.view.count == 0 && probes_.awaits_first_answer()) return;

  DiscoveryPlan plan = plan_discovery(owner_.discovered(), memory_, facts);
  for (const std::string& problem : plan.problems) warn_once(problem);
  memory_ = std::move(plan.memory);
  if (plan.discovered == owner_.discovered()) return;
  if (const Status applied = owner_.set_discovered(plan.discovered); !applied)
    return warn_once("could not update the node list: " + applied.error().one_line());
  for (const std::string& change : plan.changes) log::info("discovery: {}", change);
}

void Discovery::store(const std::string& path) {
  if (stored_ == owner_.discovered()) return;
  std::error_code error;
  if (owner_.discovered() == config::Discovered{}) {
    std::filesystem::remove(path, error);
  } else {
    std::filesystem::create_directories(std::filesystem::path(path).parent_path(), error);
    error = replace_file(path, config::discovered_text(owner_.discovered()));
    if (error)
      return warn_once(fmt::format(
          "could not write \"{}\", so the discovered nodes will be lost at a restart: {}", path,
          error.message()));
  }
  stored_ = owner_.discovered();
}

void Discovery::warn_once(const std::string& problem) {
  if (problems_.insert_or_assign(problem, monotonic_now()).second)
    log::warning("discovery: {}", problem);
}

} // namespace weir::cluster

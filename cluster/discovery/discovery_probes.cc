#include "cluster/discovery/discovery_probes.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/sqlstate.h"

namespace weir::cluster {
namespace {

constexpr std::chrono::seconds kProbeTimeout{3};
constexpr std::chrono::seconds kProbePeriod{3};
// For the server of a [databases] entry that probably has nothing to do with the cluster.
constexpr std::chrono::seconds kSlowProbePeriod{30};
constexpr std::chrono::seconds kIdentityLifetime{8};
// After a restart, a node's health check needs this long to report the identity that a probe under
// another address may already have read.
constexpr Milliseconds kHealthCheckLead{1500};
constexpr int kMostRunningProbes = 32;
// A server that is starting or stopping fails for a moment, which is not worth a warning.
constexpr int kFailuresBeforeWarning = 2;

constexpr const char* kProbeQuery =
    "SELECT system_identifier, "
    "(EXTRACT(EPOCH FROM pg_catalog.pg_postmaster_start_time()) * 1000000)::pg_catalog.int8, "
    "pg_catalog.pg_is_in_recovery(), "
    "pg_catalog.current_setting('recovery_min_apply_delay', true) <> '0', "
    "EXISTS (SELECT FROM pg_catalog.pg_stat_replication r JOIN pg_catalog.pg_stat_activity a "
    "USING (pid) WHERE a.datid IS NULL) FROM pg_catalog.pg_control_system()";

Result<ServerIdentity> parse_identity(const Result<SqlRows>& rows) {
  if (!rows) return fail(rows.error());
  if (rows->size() != 1 || rows->front().size() != 5)
    return fail(make_error(sqlstate::kProtocolViolation, "unexpected query result"));
  const SqlRow& row = rows->front();
  return ServerIdentity{cell_number(row, 0), cell_number<std::int64_t>(row, 1), row[2] == "t",
                        row[3] == "t", row[4] == "t"};
}

} // namespace

bool DiscoveryProbes::is_due(const Probe& probe, const DiscoveryCandidate& candidate,
                             const DiscoveryFacts& facts) {
  if (probe.query != nullptr) return false;
  if (!probe.answer) return true;
  const auto age = facts.now - probe.answered_at;
  if (candidate.origin == DiscoveryCandidate::Origin::Source)
    return age >= kProbePeriod && !(*probe.answer && is_node_identity(facts.seen, **probe.answer));
  const bool is_unrelated =
      *probe.answer ? facts.view.primary >= 0 : probe.failures >= kFailuresBeforeWarning;
  return age >= (is_unrelated ? kSlowProbePeriod : kProbePeriod);
}

void DiscoveryProbes::record(Probe& probe, const Result<SqlRows>& rows) {
  const Result<ServerIdentity> identity = parse_identity(rows);
  const bool is_same = identity && probe.answer && *probe.answer &&
                       (*probe.answer)->started_at == identity->started_at;
  probe.answered_at = monotonic_now();
  if (!is_same) probe.identified_at = probe.answered_at;
  probe.failures = identity ? 0 : probe.failures + 1;
  probe.answer = identity;
  probe.query.reset();
}

void DiscoveryProbes::start(Probe& probe, const config::ServerAddress& server,
                            const config::Config& config,
                            const security::ServiceCredentials& credentials) {
  resolver_.set_resolv_conf(config.resolve_path(config.resolv_conf));
  const std::string address = resolver_.address(server.host);
  if (address.empty()) {
    if (!resolver_.pending(server.host))
      record(probe, fail(make_error(sqlstate::kConnectionFailure, "its name cannot be resolved")));
    return;
  }
  probe.query = std::make_unique<ServerQuery>(
      loop_, security::service_login(config, config::discovered_backend(config, server), address,
                                     credentials, security::ServiceRole::Monitor));
  probe.query->ask(kProbeQuery, kProbeTimeout,
                   [&probe](const Result<SqlRows>& rows) { record(probe, rows); });
}

std::vector<std::string> DiscoveryProbes::update(DiscoveryFacts& facts,
                                                 const security::ServiceCredentials& credentials) {
  const auto needs_probe = [&](const DiscoveryCandidate& candidate) {
    return candidate.origin == DiscoveryCandidate::Origin::Entry ||
           !is_node_address(facts.view, candidate.server);
  };
  std::erase_if(probes_, [&](const auto& entry) {
    const auto found =
        std::ranges::find(facts.candidates, entry.first, &DiscoveryCandidate::server);
    return found == facts.candidates.end() || !needs_probe(*found);
  });
  auto running = std::ranges::count_if(
      probes_, [](const auto& entry) { return entry.second.query != nullptr; });
  std::vector<std::string> failures;
  for (DiscoveryCandidate& candidate : facts.candidates) {
    if (!needs_probe(candidate)) continue;
    Probe& probe = probes_[candidate.server];
    // A first probe does not wait, so that servers which never answer cannot starve a new one.
    if (is_due(probe, candidate, facts) && (!probe.answer || running < kMostRunningProbes)) {
      start(probe, candidate.server, facts.config, credentials);
      ++running;
    }
    if (!probe.answer) continue;
    if (probe.failures >= kFailuresBeforeWarning)
      failures.push_back(fmt::format("cannot check {}: {}", candidate.server.text(),
                                     probe.answer->error().message));
    const bool is_settled =
        facts.view.count == 0 || facts.now - probe.identified_at >= kHealthCheckLead;
    if (*probe.answer && is_settled && facts.now - probe.answered_at < kIdentityLifetime)
      candidate.identity = **probe.answer;
  }
  return failures;
}

std::optional<ServerIdentity>
DiscoveryProbes::identity_of(const config::ServerAddress& server) const {
  const auto probe = probes_.find(server);
  if (probe == probes_.end() || !probe->second.answer || !*probe->second.answer)
    return std::nullopt;
  return **probe->second.answer;
}

bool DiscoveryProbes::awaits_first_answer() const {
  return std::ranges::any_of(probes_, [](const auto& entry) { return !entry.second.answer; });
}

} // namespace weir::cluster

// Logs in to discovery's candidates and reads their identities. No call waits for a server.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/discovery/discovery_plan.h"
#include "common/base/io/host_resolver.h"
#include "common/pgclient/server_query.h"
#include "common/pgclient/service_login.h"

namespace weir::cluster {

class DiscoveryProbes {
public:
  explicit DiscoveryProbes(EventLoop& loop) : loop_(loop), resolver_(loop) {}

  // Starts the probes that are due, and forgets servers that are no longer candidates. Fills in the
  // identities that are recent enough for a decision. Returns the failures.
  std::vector<std::string> update(DiscoveryFacts& facts,
                                  const security::ServiceCredentials& credentials);
  // Whether the first probe of some candidate is still running.
  bool awaits_first_answer() const;
  // The last that a probe has read, however long ago.
  std::optional<ServerIdentity> identity_of(const config::ServerAddress& server) const;
  void reset() { probes_.clear(); }

private:
  struct Probe {
    std::unique_ptr<ServerQuery> query; // null unless it runs
    std::optional<Result<ServerIdentity>> answer;
    Monotonic answered_at{};
    Monotonic identified_at{}; // since when the server has had this identity
    int failures = 0;          // in a row
  };

  static bool is_due(const Probe& probe, const DiscoveryCandidate& candidate,
                     const DiscoveryFacts& facts);
  static void record(Probe& probe, const Result<SqlRows>& rows);
  void start(Probe& probe, const config::ServerAddress& server, const config::Config& config,
             const security::ServiceCredentials& credentials);

  EventLoop& loop_;
  HostResolver resolver_;
  std::map<config::ServerAddress, Probe> probes_;
};

} // namespace weir::cluster

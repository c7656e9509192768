// Requests the state of the cluster from Patroni's REST API. Every member reports the whole
// cluster, so one address is used until it fails. No call waits, except query_patroni().
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cluster/patroni/patroni_reply.h"
#include "common/security/settings.h"

namespace weir::cluster {

struct PatroniAccess {
  std::vector<etcd::Endpoint> endpoints;
  std::string authorization; // the value of that HTTP header
  security::PatroniTls tls;
  bool operator==(const PatroniAccess&) const = default;
};

// Fails if an address or a certificate of the configuration is unusable.
Result<PatroniAccess> patroni_access(const config::Config& config, const security::PatroniTls& tls);

class PatroniApi {
public:
  static constexpr Milliseconds kDeadline{2000}; // for each address
  static constexpr std::size_t kLongestReply = 1U << 20U;
  using Done = std::function<void(Result<PatroniCluster>)>;

  // `access` is a result of patroni_access().
  PatroniApi(EventLoop& loop, PatroniAccess access);

  const PatroniAccess& access() const { return access_; }
  // Members that have an API too. They are tried after the configured addresses.
  void set_members(const std::vector<std::string>& api_urls);
  void set_members(const config::Discovered& discovered);
  // Tries each address once at most. The error is that of the first configured address.
  void request(Done done);
  bool busy() const { return done_ != nullptr; }

private:
  void try_next();
  Result<PatroniCluster> read(const etcd::HttpAnswer& answer);

  const PatroniAccess access_;
  etcd::HttpClient http_;
  std::vector<etcd::Endpoint> members_;
  std::optional<etcd::Endpoint> working_;
  std::string scope_; // of the first reply, because another cluster may take over an address
  // Of the running request:
  std::vector<etcd::Endpoint> untried_; // the next one is last
  Error failure_;
  Done done_;
};

// For commands: one request, in a loop of its own.
Result<PatroniCluster> query_patroni(const config::Config& config, const security::PatroniTls& tls,
                                     const config::Discovered& discovered = {});

} // namespace weir::cluster

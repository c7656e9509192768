// Reads the reply of Patroni's GET /cluster, and the addresses of its REST API. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/config/discovered.h"
#include "common/etcd/http_client.h"

namespace weir::cluster {

struct PatroniMember {
  std::string name;
  std::string role;  // in Patroni's words: leader, replica, sync_standby and others
  std::string state; // likewise: running, streaming, stopped and others
  std::optional<config::ServerAddress> server; // none until the member has published it
  std::string api_url;
  bool no_load_balance = false; // its tag noloadbalance

  bool leads() const { return role == "leader" || role == "standby_leader"; }
  bool runs() const {
    return state == "running" || state == "streaming" || state == "in archive recovery";
  }
  bool operator==(const PatroniMember&) const = default;
};

struct PatroniCluster {
  std::string scope; // empty before Patroni 3.1
  std::vector<PatroniMember> members;
  bool paused = false;

  // Null while no member holds the leader lock.
  const PatroniMember* leader() const;
};

// The error's message completes "the API". Texts are shortened, and contain no control characters.
Result<PatroniCluster> parse_patroni_cluster(std::string_view json);

// "http://host:port", "https://host:port" or "host:port". It may end in /cluster or /patroni.
Result<etcd::Endpoint> parse_patroni_url(std::string_view url);

} // namespace weir::cluster

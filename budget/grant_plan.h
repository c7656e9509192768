// The leader's decision: from the proxies' reports to their grants. A proxy that shares with
// nobody makes the same decision for itself. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "budget/records.h"

namespace weir::budget {

struct ProxyState {
  std::optional<Report> report; // nothing: it is cut off from etcd, frozen or gone
  Grant grant;                  // the last one
  bool applied = true;          // the report follows that grant
};
using Proxies = std::map<std::string, ProxyState>; // by id

struct NodeState {
  int node = 0;
  std::int32_t budget = 0;
  std::map<std::string, std::int32_t> claims; // the slots that each proxy has claimed on the server
};

// New grants for the proxies that have applied their last one. Each gets at least one slot on a
// node that has enough for all. A proxy without a report keeps what it has claimed, and its part of
// each tenant's limit. Grants on other nodes than `nodes` stay.
std::map<std::string, Grant> plan_grants(const config::Config& config, const Proxies& proxies,
                                         const std::vector<NodeState>& nodes, std::uint64_t turn);

// For budget_enforce_roles: the CONNECTION LIMIT of each role that a tenant's line names.
std::map<std::string, std::int32_t> role_limits(const config::Config& config,
                                                const Proxies& proxies);

} // namespace weir::budget

#include "monitor/status_json.h"

#include <boost/json.hpp>

#include "common/base/utf8.h"
#include "monitor/primary_reads.h"

namespace weir::monitor {
namespace {

namespace json = boost::json;

} // namespace

std::string status_json(const Snapshot& now) {
  json::array nodes;
  json::array slots;
  for (const NodeState& node : now.nodes) {
    json::array traffic(node.traffic.begin(), node.traffic.end());
    const bool measured = node.lag.measured_at != 0;
    nodes.push_back(json::object{{"id", node.id},
                                 {"address", node.address},
                                 {"status", node.status},
                                 {"reason", node.reason},
                                 {"primary", node.primary},
                                 {"weight", node.weight},
                                 {"connections", node.connections},
                                 {"lag_bytes", measured ? node.lag.bytes : -1},
                                 {"lag_us", measured ? node.lag.microseconds : -1},
                                 {"traffic", std::move(traffic)}});
    for (const auto& [name, bytes] : node.inactive_slots)
      slots.push_back(json::array{node.id, name, bytes});
  }
  json::array pools;
  for (const auto& [key, pool] : now.pools)
    pools.push_back(
        json::array{key.first, key.second, pool.clients, pool.waiting, pool.active, pool.idle});
  json::array budgets;
  for (const shmem::NodeBudget& one : now.budgets) {
    if (one.budget >= 0)
      budgets.push_back(
          json::array{one.node, one.budget, one.proxies, one.granted, one.used, one.demand});
  }
  json::array tenants;
  for (const auto& [key, one] : now.tenants)
    tenants.push_back(json::array{key.first, key.second, one.demand, one.granted, one.used});
  json::array members;
  for (const MemberState& one : now.members)
    members.push_back(json::array{one.id, one.host, one.state});
  json::array reasons;
  for (const PrimaryReads& one : primary_reads(now))
    reasons.push_back(json::array{one.reason, one.count, one.explanation});
  json::array events;
  for (const auto& [time, text] : now.events) events.push_back(json::array{time, text});
  return json::serialize(
      json::object{{"not_ready", now.not_ready},
                   {"clients", now.clients},
                   {"failover", now.failover_mode},
                   {"failover_obstacle", valid_utf8(now.failover.obstacle.view())},
                   {"holds_vip", now.holds_vip},
                   {"nodes", std::move(nodes)},
                   {"inactive_slots", std::move(slots)},
                   {"slot_warning_bytes", now.slot_warning_bytes},
                   {"pools", std::move(pools)},
                   {"budgets", std::move(budgets)},
                   {"tenants", std::move(tenants)},
                   {"coordination", now.coordination},
                   {"members", std::move(members)},
                   {"reasons", std::move(reasons)},
                   {"events", std::move(events)}});
}

} // namespace weir::monitor

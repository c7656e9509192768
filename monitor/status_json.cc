#include "monitor/status_json.h"

#include <boost/json.hpp>

#include "common/base/utf8.h"
#include "monitor/primary_reads.h"

namespace weir::monitor {
namespace {

namespace json = boost::json;

json::array primary_read_rows(const Snapshot& now) {
  json::array rows;
  for (const PrimaryReads& one : primary_reads(now))
    rows.push_back(json::array{one.reason, one.count, one.explanation});
  return rows;
}

json::array inactive_slot_rows(const Snapshot& now) {
  json::array rows;
  for (const NodeState& node : now.nodes) {
    for (const auto& [name, bytes] : node.inactive_slots)
      rows.push_back(json::array{node.id, name, bytes});
  }
  return rows;
}

} // namespace

std::string status_json(const Snapshot& now) {
  json::array nodes;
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
  json::array events;
  for (const auto& [time, text] : now.events) events.push_back(json::array{time, text});
  return json::serialize(
      json::object{{"not_ready", now.not_ready},
                   {"clients", now.clients},
                   {"failover", now.failover_mode},
                   {"failover_obstacle", valid_utf8(now.failover.obstacle.view())},
                   {"holds_vip", now.holds_vip},
                   {"nodes", std::move(nodes)},
                   {"inactive_slots", inactive_slot_rows(now)},
                   {"slot_warning_bytes", now.slot_warning_bytes},
                   {"pools", std::move(pools)},
                   {"budgets", std::move(budgets)},
                   {"tenants", std::move(tenants)},
                   {"coordination", now.coordination},
                   {"members", std::move(members)},
                   {"reasons", primary_read_rows(now)},
                   {"events", std::move(events)}});
}

} // namespace weir::monitor

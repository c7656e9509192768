#include "monitor/status.h"

#include <fmt/core.h>

#include <boost/json.hpp>
#include <numeric>

#include "monitor/route_reasons.h"

namespace weir::monitor {
namespace {

namespace json = boost::json;

std::uint64_t statements_of(const NodeState& node) {
  return std::accumulate(node.totals.statements.begin(), node.totals.statements.end(),
                         std::uint64_t{0});
}

// Reasons that say a statement had to run on the primary, whatever the operator does.
bool is_write_reason(std::string_view name) {
  constexpr std::array<std::string_view, 9> kNames = {
      "Write",     "Ddl",        "Utility",      "TransactionControl", "SessionChange",
      "CopyOther", "SelectInto", "ModifyingCte", "NothingToRun"};
  return std::ranges::find(kNames, name) != kNames.end();
}

json::array primary_reasons(const Snapshot& now) {
  json::array rows;
  const auto primary = std::ranges::find_if(now.nodes, &NodeState::primary);
  for (std::size_t i = 0; primary != now.nodes.end() && i < std::size(kRouteReasons); ++i) {
    const admin::ReasonText& reason = kRouteReasons[i];
    if (primary->totals.decisions[i] > 0 && !is_write_reason(reason.name))
      rows.push_back(json::array{reason.name, primary->totals.decisions[i], reason.text});
  }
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

void StatusHistory::record(Snapshot now, std::int64_t epoch_seconds) {
  for (const NodeState& node : now.nodes) {
    const auto before = std::ranges::find(last_.nodes, node.id, &NodeState::id);
    auto& samples = traffic_[node.id];
    samples.push_back(before == last_.nodes.end() ? 0
                                                  : statements_of(node) - statements_of(*before));
    if (samples.size() > kSamples) samples.pop_front();
  }
  record_changes(now, epoch_seconds);
  events_.resize(std::min(events_.size(), kEvents));
  last_ = std::move(now);
}

void StatusHistory::record_changes(const Snapshot& now, std::int64_t time) {
  for (const NodeState& node : now.nodes) {
    const auto before = std::ranges::find(last_.nodes, node.id, &NodeState::id);
    const bool known = before != last_.nodes.end();
    if (node.status != "unknown" && (!known || before->status != node.status))
      events_.emplace_front(time, fmt::format("node {} is {}{}{}", node.id, node.status,
                                              node.reason.empty() ? "" : ": ", node.reason));
    if (node.primary && (!known || !before->primary))
      events_.emplace_front(time, fmt::format("node {} is the primary", node.id));
  }
  for (const MemberState& member : now.members) {
    const auto before = std::ranges::find(last_.members, member.id, &MemberState::id);
    if (before == last_.members.end() || before->state != member.state)
      events_.emplace_front(time, fmt::format("member {}: {}", member.id, member.state));
  }
  if (now.reloads > last_.reloads) events_.emplace_front(time, "the configuration was reloaded");
}

std::string StatusHistory::json(const Snapshot& now) const {
  json::array nodes;
  for (const NodeState& node : now.nodes) {
    json::array traffic;
    if (const auto samples = traffic_.find(node.id); samples != traffic_.end())
      traffic.insert(traffic.end(), samples->second.begin(), samples->second.end());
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
  for (const auto& [time, text] : events_) events.push_back(json::array{time, text});
  return json::serialize(json::object{{"not_ready", now.not_ready},
                                      {"clients", now.clients},
                                      {"failover", now.failover_mode},
                                      {"failover_obstacle", now.failover_obstacle},
                                      {"holds_vip", now.holds_vip},
                                      {"nodes", std::move(nodes)},
                                      {"inactive_slots", inactive_slot_rows(now)},
                                      {"slot_warning_bytes", now.slot_warning_bytes},
                                      {"pools", std::move(pools)},
                                      {"budgets", std::move(budgets)},
                                      {"tenants", std::move(tenants)},
                                      {"coordination", now.coordination},
                                      {"members", std::move(members)},
                                      {"reasons", primary_reasons(now)},
                                      {"events", std::move(events)}});
}

} // namespace weir::monitor

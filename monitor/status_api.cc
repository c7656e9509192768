#include "monitor/status_api.h"

#include <algorithm>
#include <boost/json.hpp>

#include "common/admin/route_reasons.h"
#include "common/admin/show_failover.h"
#include "common/base/utf8.h"
#include "common/base/version.h"
#include "monitor/problems.h"

namespace weir::monitor {
namespace {

namespace json = boost::json;

json::value known_or_null(bool is_known, json::value value) {
  return is_known ? std::move(value) : json::value(nullptr);
}

json::value text_or_null(std::string_view text) {
  return known_or_null(!text.empty(), json::string(text));
}

// `convert` returns the object for one element.
json::array objects_of(const auto& range, auto convert) {
  json::array out;
  for (const auto& element : range) out.push_back(convert(element));
  return out;
}

json::object problem_object(const Problem& problem) {
  return {{"severity", urgency_name(problem.urgency)},
          {"code", problem.code},
          {"node", known_or_null(problem.node >= 0, problem.node)},
          {"message", problem.message}};
}

json::object node_object(const NodeState& node) {
  const bool has_lag = node.lag.measured_at != 0;
  const RecentQueries& recent = node.recent;
  const auto slot_object = [](const auto& slot) {
    return json::object{{"name", slot.first}, {"retained_bytes", slot.second}};
  };
  return {{"id", node.id},
          {"address", node.address},
          {"status", node.status},
          {"reason", text_or_null(node.reason)},
          {"primary", node.primary},
          {"former_primary", node.former_primary},
          {"fenced", node.fenced},
          {"in_use", node.in_use},
          {"streaming", known_or_null(node.knows_receiver, node.streams)},
          {"changed_epoch_seconds", known_or_null(node.changed_at != 0, node.changed_at)},
          {"site", text_or_null(node.site)},
          {"weight", node.weight},
          {"connections", node.connections},
          {"lag_bytes", known_or_null(has_lag && node.lag.bytes >= 0, node.lag.bytes)},
          {"lag_seconds", known_or_null(has_lag && node.lag.microseconds >= 0,
                                        static_cast<double>(node.lag.microseconds) / 1e6)},
          {"recent_queries", recent.count()},
          {"recent_errors", recent.errors},
          {"error_ratio", known_or_null(recent.count() + recent.errors > 0, recent.error_ratio())},
          {"latency_mean_seconds", known_or_null(recent.count() > 0, recent.mean_seconds())},
          {"latency_p99_seconds", known_or_null(recent.count() > 0, recent.p99_seconds())},
          {"statements_per_second", json::array(node.traffic.begin(), node.traffic.end())},
          {"inactive_slots", objects_of(node.inactive_slots, slot_object)}};
}

json::object read_split_object(const Snapshot& now) {
  const auto node_split = [&](const NodeState& node) {
    const std::optional<Shortfall> found = now.shortfall(node);
    const Shortfall lost = found.value_or(Shortfall{});
    return json::object{{"id", node.id},
                        {"reads", node.reads.served},
                        {"shortfall_ratio", known_or_null(found.has_value(), lost.ratio)},
                        {"reason", text_or_null(lost.cause.code)},
                        {"explanation", text_or_null(lost.cause.explanation)}};
  };
  const std::optional<double> ratio = now.standby_read_ratio();
  return {{"window_seconds", kSplitSeconds},
          {"reads", now.recent_reads()},
          {"standby_ratio", known_or_null(ratio.has_value(), ratio.value_or(0))},
          {"replay_waits", now.recent_replay_waits.count},
          {"replay_wait_seconds", static_cast<double>(now.recent_replay_waits.total_us) / 1e6},
          {"nodes", objects_of(now.nodes, node_split)}};
}

json::object pool_object(const decltype(Snapshot::pools)::value_type& entry) {
  const auto& [key, pool] = entry;
  return {{"database", key.first},
          {"user", key.second},
          {"route", pool.route},
          {"clients", pool.clients},
          {"waiting_clients", pool.waiting},
          {"active_connections", pool.active},
          {"idle_connections", pool.idle}};
}

json::object budget_object(const Snapshot& now) {
  json::array nodes;
  for (const shmem::NodeBudget& one : now.budgets) {
    if (one.budget < 0) continue;
    nodes.push_back(
        json::object{{"node", one.node},
                     {"connections", one.budget},
                     {"proxies", one.proxies},
                     {"granted_connections", known_or_null(one.granted >= 0, one.granted)},
                     {"used_connections", one.used},
                     {"demand_connections", one.demand}});
  }
  const auto tenant_object = [](const auto& entry) {
    return json::object{{"name", entry.first.first},
                        {"node", entry.first.second},
                        {"granted_connections", entry.second.granted},
                        {"used_connections", entry.second.used},
                        {"demand_connections", entry.second.demand}};
  };
  return {{"coordination", now.coordination.empty() ? "none" : now.coordination},
          {"configured", now.has_budget},
          {"has_tenants", now.has_tenants},
          {"nodes", std::move(nodes)},
          {"tenants", objects_of(now.tenants, tenant_object)}};
}

json::value watchdog_object(const Snapshot& now) {
  if (now.members.empty()) return nullptr;
  const auto member_object = [](const MemberState& one) {
    return json::object{{"id", one.id}, {"host", one.host}, {"state", one.state}};
  };
  return json::object{{"quorum", now.quorum},
                      {"holds_vip", now.holds_vip},
                      {"members", objects_of(now.members, member_object)}};
}

json::value patroni_object(const Snapshot& now) {
  if (!now.failover.has_patroni) return nullptr;
  const auto member_object = [](const shmem::PatroniStatus::Member& one) {
    return json::object{{"name", valid_utf8(one.name.view())},
                        {"role", valid_utf8(one.role.view())},
                        {"state", valid_utf8(one.state.view())},
                        {"node", known_or_null(one.node >= 0, one.node)},
                        {"noloadbalance", one.no_load_balance}};
  };
  const shmem::PatroniStatus& api = now.patroni;
  return json::object{{"answers", known_or_null(api.is_followed, api.problem.view().empty())},
                      {"paused", known_or_null(api.count > 0, api.paused)},
                      {"members", objects_of(api.members(), member_object)}};
}

json::object login_failures_object(const Snapshot& now) {
  json::object out;
  for (std::size_t i = 0; i < kLoginFailureNames.size(); ++i)
    out[kLoginFailureNames[i]] = now.login_failures[i];
  return out;
}

json::object certificate_object(const security::CertificateExpiry& one) {
  return {{"kind", one.kind}, {"file", one.file}, {"expiry_epoch_seconds", one.expires_at}};
}

// Reasons that say a statement had to run on the primary, whatever the operator does.
bool is_write_reason(std::string_view name) {
  constexpr std::array<std::string_view, 9> kNames = {
      "Write",     "Ddl",        "Utility",      "TransactionControl", "SessionChange",
      "CopyOther", "SelectInto", "ModifyingCte", "NothingToRun"};
  return std::ranges::find(kNames, name) != kNames.end();
}

// Why reads ran on the primary since pgweir started, whichever node that was at the time.
json::array primary_reads_array(const Snapshot& now) {
  std::multimap<std::uint64_t, admin::ReasonText, std::greater<>> by_count;
  for (std::size_t i = 0; i < std::size(admin::kRouteReasons); ++i) {
    const admin::ReasonText& reason = admin::kRouteReasons[i];
    std::uint64_t count = 0;
    for (const NodeState& node : now.nodes) count += node.totals.as_primary[i];
    if (count > 0 && !is_write_reason(reason.name)) by_count.emplace(count, reason);
  }
  return objects_of(by_count, [](const auto& entry) {
    const auto& [count, reason] = entry;
    return json::object{{"reason", reason.name}, {"count", count}, {"explanation", reason.text}};
  });
}

json::object event_object(const Event& event) {
  return {{"time_epoch_seconds", event.time}, {"message", event.text}};
}

json::value cache_object(const Snapshot& now) {
  if (!now.cache) return nullptr;
  return json::object{{"hits", now.cache->hits},
                      {"misses", now.cache->misses},
                      {"entries", now.cache->entries},
                      {"used_bytes", now.cache->bytes}};
}

} // namespace

std::string status_api(const Snapshot& now, json::object statements) {
  const std::vector<Problem> problems = find_problems(now);
  return json::serialize(
      json::object{{"format_version", 1},
                   {"version", release_version()},
                   {"time_epoch_seconds", now.time},
                   {"start_epoch_seconds", now.started_at},
                   {"health", problems.empty() ? "ok" : urgency_name(problems.front().urgency)},
                   {"problems", objects_of(problems, problem_object)},
                   {"ready", now.not_ready.empty()},
                   {"clients", now.clients},
                   {"max_clients", known_or_null(now.max_clients > 0, now.max_clients)},
                   {"failover", now.failover_mode},
                   {"failover_data_loss", admin::failover_data_loss(now.failover)},
                   {"window_seconds", kWindowSeconds},
                   {"nodes", objects_of(now.nodes, node_object)},
                   {"read_split", read_split_object(now)},
                   {"statements", std::move(statements)},
                   {"primary_reads", primary_reads_array(now)},
                   {"query_cache", cache_object(now)},
                   {"pools", objects_of(now.pools, pool_object)},
                   {"budget", budget_object(now)},
                   {"watchdog", watchdog_object(now)},
                   {"patroni", patroni_object(now)},
                   {"login_failures", login_failures_object(now)},
                   {"certificates", objects_of(now.certificates, certificate_object)},
                   {"events", objects_of(now.events, event_object)}});
}

} // namespace weir::monitor

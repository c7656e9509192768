#include "monitor/metrics.h"

#include <fmt/format.h>

#include "common/admin/causes.h"
#include "common/admin/pins.h"
#include "common/admin/route_reasons.h"
#include "common/base/version.h"
#include "monitor/problems.h"

namespace weir::monitor {
namespace {

using Labels = std::vector<std::pair<std::string_view, std::string>>;
using shmem::Traffic;

double in_seconds(std::integral auto microseconds) {
  return static_cast<double>(microseconds) / 1e6;
}

class MetricsWriter {
public:
  explicit MetricsWriter(MetricsFormat format) : open_(format == MetricsFormat::OpenMetrics) {}

  // Starts a family. A name that ends in _total is a counter's.
  MetricsWriter& family(std::string_view name, std::string_view help,
                        std::string_view type = "gauge") {
    constexpr std::string_view kTotal = "_total";
    name_ = name;
    if (name.ends_with(kTotal)) type = "counter";
    if (name.ends_with(kTotal) && open_) name.remove_suffix(kTotal.size());
    text_ += fmt::format("# HELP pgweir_{0} {1}\n# TYPE pgweir_{0} {2}\n", name, help, type);
    return *this;
  }
  void add(auto value, const Labels& labels = {}, std::string_view suffix = "") {
    text_ += fmt::format("pgweir_{}{}", name_, suffix);
    char separator = '{';
    for (const auto& [key, label] : labels) {
      text_ += fmt::format("{}{}=\"", std::exchange(separator, ','), key);
      for (const char c : label) {
        if (c == '\\' || c == '"' || c == '\n') text_ += '\\';
        text_ += c == '\n' ? 'n' : c;
      }
      text_ += '"';
    }
    text_ += fmt::format("{} {}\n", labels.empty() ? "" : "}", +value);
  }
  void add_histogram(const Labels& labels, const shmem::BucketCounts& counts, std::uint64_t sum) {
    std::uint64_t total = 0;
    for (std::size_t i = 0; i < counts.size(); ++i) {
      total += counts[i];
      const std::string bound = i < shmem::kBucketBounds.size()
                                    ? fmt::format("{}", in_seconds(shmem::kBucketBounds[i]))
                                    : "+Inf";
      Labels with_bound = labels;
      with_bound.emplace_back("le", bound);
      add(total, with_bound, "_bucket");
    }
    add(in_seconds(sum), labels, "_sum");
    add(total, labels, "_count");
  }
  std::string finish() { return std::move(text_) + (open_ ? "# EOF\n" : ""); }

private:
  bool open_;
  std::string_view name_;
  std::string text_;
};

Labels node_labels(const NodeState& node, std::string_view key = {}, std::string_view value = {}) {
  Labels labels{{"node", std::to_string(node.id)}};
  if (!key.empty()) labels.emplace_back(key, value);
  return labels;
}

void write_process(const Snapshot& now, MetricsWriter& out) {
  out.family("start_time_seconds", "When pgweir started.").add(now.started_at);
  out.family("ready", "1 if /readyz succeeds.").add(now.not_ready.empty());
  out.family("children", "Child processes that accept clients.").add(now.children);
  out.family("clients", "Connected clients.").add(now.clients);
  out.family("max_clients", "max_client_conn; 0 is no limit.").add(now.max_clients);
  out.family("client_state_bytes", "Estimated memory of all clients' state.")
      .add(now.client_state_bytes);
  out.family("memory_disconnects_total", "Clients ended by max_total_client_state_size.")
      .add(now.memory_disconnects);
  if (now.cache) {
    out.family("query_cache_hits_total", "Reads answered from the query cache.")
        .add(now.cache->hits);
    out.family("query_cache_misses_total", "Cacheable reads that needed a server.")
        .add(now.cache->misses);
    out.family("query_cache_entries", "Results in the query cache.").add(now.cache->entries);
    out.family("query_cache_bytes", "Memory of the query cache.").add(now.cache->bytes);
  }
  out.family("catalog_lookup_failures_total",
             "Catalog lookups that failed on clients' connections.")
      .add(now.lookup_failures);
  out.family("reloads_total", "Successful reloads.").add(now.reloads);
  out.family("primary_changes_total", "Failovers and switchovers.").add(now.primary_changes);
  out.family("failover_armed", "1 if a standby could be promoted automatically now.")
      .add(now.failover_mode == "armed");
  out.family("failover_blocked", "1 if automatic promotion is configured but could not succeed.")
      .add(now.failover_mode == "blocked");
  out.family("failover_lossless", "1 if a failover now would keep every acknowledged commit.")
      .add(now.failover.lossless);
  out.family("commits_blocked",
             "1 if commits wait for a synchronous standby that does not confirm them.")
      .add(!now.failover.blocked_commits.view().empty());
  out.family("commits_lost", "1 if a promotion has lost acknowledged commits.")
      .add(!now.failover.lost_commits.view().empty());
  if (now.members.empty()) return;
  out.family("watchdog_quorum", "1 if this member reaches etcd's majority.").add(now.quorum);
  out.family("watchdog_holds_vip", "1 if this member holds the virtual IP.").add(now.holds_vip);
  out.family("watchdog_member_up", "1 if the member is present.");
  for (const MemberState& one : now.members)
    out.add(one.present, {{"member", std::to_string(one.id)}});
  out.family("watchdog_member_leader", "1 if the member is the leader.");
  for (const MemberState& one : now.members)
    out.add(one.leader, {{"member", std::to_string(one.id)}});
}

void write_health(const Snapshot& now, MetricsWriter& out) {
  out.family("build_info", "Always 1. The label is the version of pgweir.")
      .add(1, {{"version", std::string(release_version())}});
  const std::vector<Problem> problems = find_problems(now);
  out.family("problems", "Problems that the status page lists.");
  for (const Urgency urgency : {Urgency::Warning, Urgency::Critical})
    out.add(std::ranges::count(problems, urgency, &Problem::urgency),
            {{"level", std::string(urgency_name(urgency))}});
  out.family("warning", "1 while SHOW WARNINGS lists this code.");
  std::set<std::string_view> codes;
  for (const findings::Definition& row : findings::kList) {
    if (codes.insert(row.code).second)
      out.add(std::ranges::count(problems, row.code, &Problem::code) > 0,
              {{"code", std::string(row.code)}});
  }
  out.family("login_failures_total", "Refused client logins.");
  for (std::size_t i = 0; i < kLoginFailureNames.size(); ++i)
    out.add(now.login_failures[i], {{"cause", std::string(kLoginFailureNames[i])}});
  out.family("certificate_expiry_timestamp_seconds",
             "When a loaded certificate file or a server's certificate expires.");
  for (const security::CertificateExpiry& one : now.certificates)
    out.add(one.expires_at, {{"kind", std::string(one.kind)}, {"file", one.file}});
}

void write_nodes(const std::vector<NodeState>& nodes, MetricsWriter& out) {
  const auto each = [&](std::string_view name, std::string_view help, auto field) {
    out.family(name, help);
    for (const NodeState& node : nodes) out.add(std::invoke(field, node), node_labels(node));
  };
  out.family("node_up", "1 if the node is healthy and attached.");
  for (const NodeState& node : nodes)
    out.add(node.up(), node_labels(node, "address", node.address));
  each("node_primary", "1 if the node is the primary.", &NodeState::primary);
  each("node_weight", "backend_weightN, or primary_weight for the primary.", &NodeState::weight);
  each("node_connections", "Pooled connections to the node.", &NodeState::connections);
  each("node_failed_checks_total", "Failed health checks.", &NodeState::failed_checks);
  each("node_failing_check_queries", "Optional queries of the health check that fail now.",
       &NodeState::failed_queries);
  each("node_not_following", "1 if a standby gets no reads until it follows the primary.",
       &NodeState::not_following);
  each("node_second_primary", "1 if the node is writable, although another is the primary.",
       &NodeState::second_primary);
  each("node_draining", "1 from DRAIN NODE until the last transaction there has ended.",
       [](const NodeState& node) { return node.drain.waits(); });
  each("node_drained", "1 from then until ATTACH NODE.",
       [](const NodeState& node) { return node.drain.active() && node.drain.idle; });
  each("node_apply_delay_seconds",
       "recovery_min_apply_delay of a standby that is delayed on purpose.",
       [](const NodeState& node) { return in_seconds(1000 * node.apply_delay_ms); });
  out.family("node_oldest_transaction_seconds",
             "Age of the oldest open transaction on the server.");
  for (const NodeState& node : nodes) {
    if (node.oldest_transaction_ms >= 0)
      out.add(in_seconds(1000 * node.oldest_transaction_ms), node_labels(node));
  }
  out.family("node_replication_lag_bytes", "WAL that a standby has not replayed.");
  for (const NodeState& node : nodes) {
    if (node.lag.measured_at != 0 && node.lag.bytes >= 0)
      out.add(node.lag.bytes, node_labels(node));
  }
  out.family("node_replication_lag_seconds", "Age of the oldest WAL that it has not replayed.");
  for (const NodeState& node : nodes) {
    if (node.lag.measured_at != 0 && node.lag.microseconds >= 0)
      out.add(in_seconds(node.lag.microseconds), node_labels(node));
  }
}

void write_slots(const Snapshot& now, MetricsWriter& out) {
  out.family("inactive_slot_warning_bytes", "inactive_slot_warning_size; 0 is no warning.")
      .add(now.slot_warning_bytes);
  out.family("inactive_slot_retained_bytes", "WAL that an inactive replication slot retains.");
  for (const NodeState& node : now.nodes) {
    for (const auto& [name, bytes] : node.inactive_slots)
      out.add(bytes, node_labels(node, "slot", name));
  }
}

void write_routing(const std::vector<NodeState>& nodes, MetricsWriter& out) {
  constexpr std::array<std::string_view, shmem::kStatementClasses> kKinds = {
      "select", "insert", "update", "delete", "ddl", "other"};
  constexpr std::array<std::string_view, shmem::kErrorClasses> kLevels = {"panic", "fatal",
                                                                          "error"};
  out.family("node_statements_total", "Statements sent to the node.");
  for (const NodeState& node : nodes) {
    for (std::size_t i = 0; i < kKinds.size(); ++i)
      out.add(node.totals.statements[i], node_labels(node, "kind", kKinds[i]));
  }
  out.family("node_errors_total", "Errors that the node returned.");
  for (const NodeState& node : nodes) {
    for (std::size_t i = 0; i < kLevels.size(); ++i)
      out.add(node.totals.errors[i], node_labels(node, "severity", kLevels[i]));
  }
  out.family("node_latency_seconds", "Time from sending a query to its last reply.", "histogram");
  for (const NodeState& node : nodes)
    out.add_histogram(node_labels(node), node.totals.query_times, node.totals.query_us);
  out.family("node_pipelined_reads_total", "Reads that were sent on a shared connection.");
  for (const NodeState& node : nodes) {
    const auto [answered, repeated] = node.totals.shared_reads;
    out.add(answered, node_labels(node, "outcome", "answered"));
    out.add(repeated, node_labels(node, "outcome", "repeated"));
  }
  out.family("route_decisions_total", "Routing decisions, by the reason codes of SHOW ROUTE.");
  for (const NodeState& node : nodes) {
    for (std::size_t i = 0; i < std::size(admin::kRouteReasons); ++i) {
      if (node.totals.decisions[i] > 0)
        out.add(node.totals.decisions[i],
                node_labels(node, "reason", admin::kRouteReasons[i].name));
    }
  }
}

void write_split(const Snapshot& now, MetricsWriter& out) {
  out.family("standby_read_ratio", "Share of the last 10 seconds' SELECTs that ran on standbys.");
  if (const auto ratio = now.standby_read_ratio()) out.add(*ratio);
  out.family("node_diverted_reads_total",
             "Reads that the node's weight gave it, but that ran elsewhere.");
  for (const NodeState& node : now.nodes) {
    for (std::size_t i = 0; i < kDiversionTexts.size(); ++i)
      out.add(node.totals.diversions[i], node_labels(node, "reason", kDiversionTexts[i].code));
  }
  out.family("node_read_shortfall_ratio",
             "Share of its reads that a node below its weight has lost in the last 10 seconds.");
  for (const NodeState& node : now.nodes) {
    if (const auto lost = now.shortfall(node))
      out.add(lost->ratio, node_labels(node, "reason", lost->cause.code));
  }
}

void write_pools(const Snapshot& now, MetricsWriter& out) {
  const auto each = [&](std::string_view name, std::string_view help, auto field) {
    out.family(name, help);
    for (const auto& [key, pool] : now.pools)
      out.add(pool.*field, {{"database", key.first}, {"user", key.second}});
  };
  each("pool_clients", "Logged-in clients.", &PoolState::clients);
  each("pool_waiting_clients", "Clients that wait for a server connection.", &PoolState::waiting);
  each("pool_active_connections", "Server connections in use.", &PoolState::active);
  each("pool_idle_connections", "Server connections not in use.", &PoolState::idle);
  out.family("pool_size", "The most server connections that the pool may have on each node.");
  for (const auto& [key, pool] : now.pools) {
    if (pool.size != config::kNoLimit)
      out.add(pool.size, {{"database", key.first}, {"user", key.second}});
  }
}

void write_events(const shmem::EventTotals& events, MetricsWriter& out) {
  out.family("server_connections_opened_total", "Attempts to connect to a server.")
      .add(events.opened);
  out.family("server_connections_closed_total", "Closed server connections. See SHOW EVENTS.");
  for (std::size_t i = 0; i < std::size(admin::kCloseCauses); ++i)
    out.add(events.closed[i], {{"cause", std::string(admin::kCloseCauses[i].name)}});
  out.family("retries_total", "Requests that pgweir sent or set up again. See SHOW EVENTS.");
  for (std::size_t i = 0; i < std::size(admin::kRetryCauses); ++i)
    out.add(events.retried[i], {{"cause", std::string(admin::kRetryCauses[i].name)}});
  out.family("internal_errors_total", "Failed internal checks. The log names the place.")
      .add(events.internal_errors);
}

void write_overload(const Snapshot& now, MetricsWriter& out) {
  out.family("pool_filling_statement_connections",
             "Connections of a statement that fills a pool while its further calls wait.");
  for (const FillingStatement& one : now.filling_statements)
    out.add(one.connections,
            {{"database", one.database}, {"user", one.user}, {"fingerprint", one.fingerprint}});
  out.family("statement_limit", "The most concurrent calls that a statement may have.");
  for (const admin::EffectiveLimit& limit : now.statement_limits)
    out.add(limit.calls, {{"fingerprint", fmt::format("{:016x}", limit.fingerprint)}});
  out.family("statements_refused_total", "Calls refused by overload_wait_timeout or a limit.");
  out.add(now.overload_refusals, {{"cause", "overload"}});
  out.add(now.limit_refusals, {{"cause", "limit"}});
}

void write_budget(const Snapshot& now, MetricsWriter& out) {
  const auto by_node = [&](std::string_view name, std::string_view help, auto field) {
    out.family(name, help);
    for (const shmem::NodeBudget& one : now.budgets) {
      if (one.*field >= 0) out.add(one.*field, {{"node", std::to_string(one.node)}});
    }
  };
  by_node("budget_connections", "The budget of all proxies.", &shmem::NodeBudget::budget);
  by_node("budget_other_clients", "Recent peak of other programs' connections.",
          &shmem::NodeBudget::other_clients);
  by_node("budget_proxies", "Proxies that share the budget.", &shmem::NodeBudget::proxies);
  by_node("budget_granted_connections", "This proxy's part of the budget.",
          &shmem::NodeBudget::granted);
  out.family("budget_disconnected", "1 if the budget is shared, and there is no etcd or no leader.")
      .add(now.coordination == "disconnected");
  const auto by_tenant = [&](std::string_view name, std::string_view help, auto field) {
    out.family(name, help);
    for (const auto& [key, tenant] : now.tenants)
      out.add(tenant.*field, {{"tenant", key.first}, {"node", std::to_string(key.second)}});
  };
  by_tenant("tenant_demand_connections", "Connections that the tenant could use.",
            &TenantState::demand);
  by_tenant("tenant_granted_connections", "Its share on this proxy.", &TenantState::granted);
  by_tenant("tenant_used_connections", "Connections that it holds.", &TenantState::used);
}

void write_databases(const Snapshot& now, MetricsWriter& out) {
  const auto of = [](const DatabaseState& one, Traffic kind) {
    return one.traffic[static_cast<std::size_t>(kind)];
  };
  const auto each = [&](std::string_view name, std::string_view help, Traffic kind) {
    out.family(name, help);
    for (const auto& [database, one] : now.databases)
      out.add(of(one, kind), {{"database", database}});
  };
  each("logins_total", "Client logins.", Traffic::Logins);
  each("transactions_total", "Transactions.", Traffic::Transactions);
  each("received_bytes_total", "Bytes from clients.", Traffic::Received);
  each("sent_bytes_total", "Bytes from servers to clients.", Traffic::Sent);
  out.family("pins_total", "Times that a client kept its connection after a transaction.");
  for (const auto& [database, one] : now.databases) {
    for (std::size_t i = 1; i < std::size(admin::kPins); ++i)
      out.add(one.pins[i], {{"database", database}, {"reason", std::string(admin::kPins[i].name)}});
  }
  out.family("query_duration_seconds", "Time from sending a query to its last reply.", "histogram");
  for (const auto& [database, one] : now.databases)
    out.add_histogram({{"database", database}}, one.query_times, of(one, Traffic::QueryTime));
  out.family("wait_duration_seconds", "Waits for a server connection or a node.", "histogram");
  for (const auto& [database, one] : now.databases)
    out.add_histogram({{"database", database}}, one.wait_times, of(one, Traffic::WaitTime));
  out.family("causal_read_wait_seconds", "Waits of reads for a standby to catch up.", "histogram");
  for (const auto& [database, one] : now.databases)
    out.add_histogram({{"database", database}}, one.replay_waits, one.replay_wait_us);
}

} // namespace

std::string metrics_text(const Snapshot& snapshot, MetricsFormat format) {
  MetricsWriter out(format);
  write_process(snapshot, out);
  write_health(snapshot, out);
  write_nodes(snapshot.nodes, out);
  write_slots(snapshot, out);
  write_routing(snapshot.nodes, out);
  write_split(snapshot, out);
  write_pools(snapshot, out);
  write_events(snapshot.connection_events, out);
  write_overload(snapshot, out);
  write_budget(snapshot, out);
  write_databases(snapshot, out);
  return out.finish();
}

} // namespace weir::monitor

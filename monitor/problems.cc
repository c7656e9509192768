#include "monitor/problems.h"

#include <fmt/format.h>

#include <algorithm>

namespace weir::monitor {
namespace {

using Problems = std::vector<Problem>;
using enum Urgency;

constexpr std::int64_t kMaxLagUs = 30'000'000;
constexpr std::int64_t kMaxWaitingSeconds = 10;
constexpr std::uint64_t kMaxLoginFailures = 10; // within the window
constexpr double kMaxErrorRatio = 0.1;
constexpr double kMaxP99Seconds = 1;
// With less than a query a second, one typo or one report would exceed the two limits above.
constexpr std::uint64_t kMinQueries = kWindowSeconds;

std::string size_text(std::int64_t bytes) {
  return bytes >= 10 << 20 ? fmt::format("{} MB", bytes >> 20)
                           : fmt::format("{} kB", (bytes + 1023) >> 10);
}

std::string with_reason(const std::string& text, const std::string& reason) {
  return reason.empty() ? text + '.' : fmt::format("{}: {}.", text, reason);
}

void check_service(const Snapshot& now, Problems& out) {
  if (!now.not_ready.empty())
    out.push_back({Critical, "not_ready", with_reason("pgweir is not ready", now.not_ready)});
  if (!now.nodes.empty() && std::ranges::none_of(now.nodes, &NodeState::primary))
    out.push_back({Critical, "no_primary", "There is no primary, so writes wait or fail."});
  if (now.failover_mode == "blocked")
    out.push_back({Critical, "failover_blocked",
                   with_reason("A failed primary would not be replaced", now.failover_obstacle)});
  if (now.failover_mode == "paused")
    out.push_back({Warning, "failover_paused",
                   "Automatic failover is paused. SHOW POOL_FAILOVER says until when."});
  for (const std::string& database : now.paused_databases)
    out.push_back(
        {Warning, "paused",
         database.empty()
             ? "All databases are paused. Clients wait until RESUME."
             : fmt::format("Database \"{}\" is paused. Its clients wait until RESUME.", database)});
  for (const std::string& database : now.disabled_databases)
    out.push_back(
        {Warning, "database_disabled",
         fmt::format("Database \"{}\" is disabled. Logins fail until ENABLE.", database)});
}

void check_commits(const Snapshot& now, Problems& out) {
  if (!now.blocked_commits.empty())
    out.push_back(
        {Critical, "commits_blocked", fmt::format("On the primary, {}.", now.blocked_commits)});
  if (!now.synchronous_problem.empty())
    out.push_back({Critical, "synchronous_mode", now.synchronous_problem + '.'});
  if (!now.hang_risk.empty())
    out.push_back({Warning, "failover_risk", fmt::format("In a failover, {}.", now.hang_risk)});
}

// Reports one problem at most, because each of these states explains the later ones.
void check_node_state(const NodeState& node, Problems& out) {
  const auto add = [&](Urgency urgency, std::string_view code, std::string_view state) {
    out.push_back({urgency, code,
                   with_reason(fmt::format("Node {} {}", node.id, state), node.reason), node.id});
  };
  if (node.second_primary) {
    out.push_back({Critical, "second_primary",
                   fmt::format("Node {} accepts writes, but is not the primary. Data written "
                               "there directly will be lost. Stop it, or rebuild it as a standby.",
                               node.id),
                   node.id});
  } else if (node.fenced) {
    add(Warning, "node_fenced", "is fenced");
  } else if (node.not_following && node.up()) {
    add(Warning, "node_not_following", "gets no reads");
  } else if (node.status == "unknown") {
    add(Warning, "node_not_up", "has not been checked yet");
  } else if (!node.up()) {
    add(Warning, "node_not_up", fmt::format("is {}", node.status));
  } else if (node.saturated) {
    add(Warning, "node_full", "accepts no more connections");
  } else if (node.failed_queries > 0) {
    out.push_back({Warning, "check_query_fails",
                   fmt::format("A query of the health check fails on node {}, so some of its "
                               "state is unknown. The log has the error.",
                               node.id),
                   node.id});
  }
}

// Lag and short bursts divert reads in normal operation, so only this case needs attention.
void check_read_share(const Snapshot& now, const NodeState& node, Problems& out) {
  constexpr double kMaxLostRatio = 0.5;
  const std::optional<Shortfall> lost = now.shortfall(node);
  if (!lost || lost->cause.code != "slow" || lost->ratio <= kMaxLostRatio) return;
  out.push_back({Warning, "node_avoided",
                 fmt::format("Node {} has lost most of its reads, because {}.", node.id,
                             lost->cause.explanation),
                 node.id});
}

void check_lag(const Snapshot& now, const NodeState& node, Problems& out) {
  if (node.lag.measured_at == 0) return;
  const bool by_time = now.lag_limit_us > 0; // overrides the limit in bytes
  const bool loses_reads = by_time
                               ? node.lag.microseconds > now.lag_limit_us
                               : now.lag_limit_bytes > 0 && node.lag.bytes > now.lag_limit_bytes;
  if (!loses_reads && node.lag.microseconds <= kMaxLagUs) return;
  const std::string lag =
      loses_reads && !by_time
          ? size_text(node.lag.bytes)
          : fmt::format("{:.1f} s", static_cast<double>(node.lag.microseconds) / 1e6);
  out.push_back({Warning, "replication_lag",
                 fmt::format("Node {} lags behind the primary by {}{}.", node.id, lag,
                             loses_reads ? " and gets no reads" : ""),
                 node.id});
}

void check_queries(const NodeState& node, Problems& out) {
  const RecentQueries& recent = node.recent;
  if (recent.count() < kMinQueries) return;
  if (recent.error_ratio() > kMaxErrorRatio)
    out.push_back({Warning, "node_errors",
                   fmt::format("{:.0f}% of the queries on node {} failed in the last minute.",
                               100 * recent.error_ratio(), node.id),
                   node.id});
  if (recent.p99_seconds() > kMaxP99Seconds)
    out.push_back({Warning, "node_slow",
                   fmt::format("Over 1% of the queries on node {} took more than 1 s in the last "
                               "minute.",
                               node.id),
                   node.id});
}

void check_slots(const Snapshot& now, const NodeState& node, Problems& out) {
  for (const auto& [name, bytes] : node.inactive_slots) {
    if (now.slot_warning_bytes == 0 || bytes < now.slot_warning_bytes) continue;
    out.push_back({Warning, "inactive_slot",
                   fmt::format("The inactive replication slot \"{}\" on node {} retains {} of "
                               "WAL. Start its standby or subscriber, or drop the slot.",
                               name, node.id, size_text(bytes)),
                   node.id});
  }
}

void check_statements(const Snapshot& now, Problems& out) {
  for (const FillingStatement& one : now.filling_statements) {
    out.push_back(
        {Warning, "statement_fills_pool",
         fmt::format("Statement {0} holds {1} of the {2} server connections of user \"{3}\" to "
                     "database \"{4}\", and more of its calls are waiting. SHOW ACTIVITY lists "
                     "them. To cap it, run LIMIT STATEMENT {0} TO {5}",
                     one.fingerprint, one.connections, one.capacity, one.user, one.database,
                     one.suggested_limit())});
  }
  // A limit in the configuration is meant to stay.
  for (const admin::EffectiveLimit& limit : now.statement_limits) {
    if (!limit.from_console) continue;
    out.push_back(
        {Warning, "statement_limited",
         fmt::format("Statement {0:016x} has a limit of {1} from the console, and further "
                     "calls are refused. To end that, run LIMIT STATEMENT {0:016x} TO DEFAULT",
                     limit.fingerprint, limit.calls)});
  }
}

void check_clients(const Snapshot& now, Problems& out) {
  const auto limit = static_cast<std::uint64_t>(now.max_clients);
  if (limit > 0 && now.clients * 10 > limit * 9)
    out.push_back({Warning, "client_limit",
                   fmt::format("Connected clients: {}. The limit, max_client_conn, is {}.",
                               now.clients, limit)});
  if (now.waiting_seconds >= kMaxWaitingSeconds)
    out.push_back({Warning, "clients_waiting",
                   fmt::format("Clients have been waiting for server connections for {} s. Look "
                               "for long transactions, or raise the pool size.",
                               now.waiting_seconds)});
  if (now.recent_login_failures > kMaxLoginFailures)
    out.push_back({Warning, "login_failures",
                   fmt::format("{} logins failed in the last minute. The log has the reasons.",
                               now.recent_login_failures)});
}

void check_members(const Snapshot& now, Problems& out) {
  if (!now.members.empty() && !now.quorum)
    out.push_back({Warning, "no_quorum", "This member cannot reach the majority of etcd."});
  for (const MemberState& member : now.members) {
    if (member.present) continue;
    out.push_back({Warning, "member_absent",
                   fmt::format("Watchdog member {} ({}) is absent. Its state is {}.", member.id,
                               member.host, member.state)});
  }
  if (now.coordination == "disconnected")
    out.push_back({Warning, "budget_disconnected",
                   "The shared connection budget has no etcd or no leader, so this proxy's part "
                   "cannot grow."});
}

void check_warnings(const Snapshot& now, Problems& out) {
  for (std::size_t i = 0; i < now.warnings.size(); ++i) {
    const shmem::WarningKind& kind = shmem::kWarningKinds.at(i);
    if (!now.warnings.at(i).empty())
      out.push_back({kind.critical ? Critical : Warning, kind.code, now.warnings.at(i)});
  }
}

void check_certificates(const Snapshot& now, Problems& out) {
  for (const security::CertificateExpiry& one : now.certificates) {
    if (!one.needs_renewal(now.time)) continue;
    std::string message = fmt::format("{}: {}.", one.warning(now.time), one.fix());
    message.front() = 'A';
    const auto is_same = [&](const Problem& other) { return other.message == message; };
    if (std::ranges::any_of(out, is_same)) continue; // one file can have several uses
    out.push_back({one.has_expired(now.time) ? Critical : Warning, "certificate", message});
  }
}

} // namespace

std::string_view urgency_name(Urgency urgency) {
  return urgency == Critical ? "critical" : "warning";
}

std::vector<Problem> find_problems(const Snapshot& now) {
  Problems out;
  check_service(now, out);
  check_commits(now, out);
  check_statements(now, out);
  for (const NodeState& node : now.nodes) {
    check_node_state(node, out);
    check_lag(now, node, out);
    check_read_share(now, node, out);
    check_queries(node, out);
    check_slots(now, node, out);
  }
  check_clients(now, out);
  check_members(now, out);
  check_warnings(now, out);
  check_certificates(now, out);
  std::ranges::stable_sort(out, std::greater(), &Problem::urgency);
  return out;
}

} // namespace weir::monitor

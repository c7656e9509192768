#include "monitor/problems.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "common/base/utf8.h"

namespace weir::monitor {
namespace {

using Problems = std::vector<Problem>;
using enum findings::Kind;

constexpr std::string_view kCheckLoginFix =
    "Correct the check user's password, its database or the server's pg_hba.conf, and reload.";
constexpr std::string_view kTlsFix =
    "Correct the server's TLS settings, or server_tls_sslmode and its files, and reload.";

Problem problem_of(findings::Kind kind, std::string_view message) {
  const findings::Definition& row = findings::kList[static_cast<std::size_t>(kind)];
  return {row.urgency, row.code, valid_utf8(message)};
}

template <findings::Kind kKind> void add(Problems& out, const auto&... arguments) {
  out.push_back(problem_of(kKind, findings::finding<kKind>(arguments...).message()));
}

std::string reason_suffix(std::string_view reason) {
  return reason.empty() ? "" : fmt::format(": {}", reason);
}

void add_no_primary(const Snapshot& now, Problems& out) {
  const auto lost = std::ranges::find_if(now.nodes, [](const NodeState& node) {
    return node.former_primary && node.unreachable && !node.fenced;
  });
  std::string detail;
  if (lost != now.nodes.end())
    detail =
        fmt::format(". Node {} ({}) was the primary, and does not answer", lost->id, lost->address);
  std::string next_step(now.failover.progress.view());
  if (std::ranges::all_of(now.nodes, &NodeState::unreachable))
    next_step = "No server answers. Start the servers, or repair the network to them.";
  const auto refused = std::ranges::find_if(now.nodes, &NodeState::needs_force);
  if (next_step.empty() && refused != now.nodes.end())
    next_step = fmt::format("Node {} is not used, because {}.", refused->id, refused->reason);
  if (next_step.empty() && now.patroni.paused)
    next_step = "Patroni is in maintenance mode. Start the primary, or run \"patronictl resume\".";
  if (next_step.empty() && now.failover.has_patroni)
    next_step = "Patroni chooses the next primary. If none appears, run \"patronictl list\", and "
                "choose one with \"patronictl failover\".";
  if (next_step.empty())
    next_step = fmt::format(
        "Automatic failover is {}. Start the primary, or {}.", now.failover_mode,
        now.failover_mode == "paused" ? "end the pause" : "choose a standby with PROMOTE NODE");
  if (now.reads_await_primary && std::ranges::any_of(now.nodes, &NodeState::up))
    next_step += " Reads wait too, unless causal_reads_outage_timeout lets a standby serve them.";
  add<NoPrimary>(out, detail, next_step);
}

void add_fenced(const Snapshot& now, const NodeState& node, Problems& out) {
  const auto primary = std::ranges::find_if(now.nodes, &NodeState::primary);
  const std::string reason = reason_suffix(node.reason);
  if (primary == now.nodes.end()) return add<FencedWithoutPrimary>(out, node.id, reason);
  const std::string change = fmt::format("Node {} is now the primary, and node {} ({}) is fenced",
                                         primary->id, node.id, node.address);
  if (node.unreachable) return add<FencedAndDown>(out, change);
  if (node.former_primary && !node.reason.starts_with("it is fenced"))
    return add<FencedPrimary>(out, change, reason);
  add<FencedUntilStreaming>(out, change);
}

void add_withdrawn(const NodeState& node, Problems& out) {
  if (node.status == "drained" && node.primary) return add<PrimaryDrained>(out, node.id);
  add<NodeWithdrawn>(out, node.id, node.status,
                     node.reason == "it is detached" ? "" : reason_suffix(node.reason));
}

std::string nodes_text(const std::set<int>& nodes) {
  return fmt::format("node{} {}", nodes.size() > 1 ? "s" : "", fmt::join(nodes, ", "));
}

// The primary runs, and has never answered at the configured address.
bool is_primary_unreached(const Snapshot& now) {
  const auto fits = [](const NodeState& node) {
    return !node.primary && !node.former_primary && (!node.up() || node.streams);
  };
  return std::ranges::all_of(now.nodes, fits) && std::ranges::any_of(now.nodes, &NodeState::up);
}

// True if the configuration has the wrong primary. That explains the state of the failover and of
// the other nodes, whose usual remedies would harm the real primary.
bool check_configured_primary(const Snapshot& now, Problems& out) {
  for (const NodeState& node : now.nodes) {
    if (!node.flagged_standby || !node.primary) continue;
    add<FlaggedStandby>(out, node.id);
    out.back().node = node.id;
    return true;
  }
  if (!is_primary_unreached(now)) return false;
  std::vector<std::string> absent;
  for (const NodeState& node : now.nodes) {
    if (!node.up())
      absent.push_back(fmt::format("node {} ({}) is {}{}", node.id, node.address, node.status,
                                   reason_suffix(node.reason)));
  }
  if (absent.empty()) absent.emplace_back("it is not among the nodes");
  add<PrimaryUnreached>(out, fmt::to_string(fmt::join(absent, "; ")));
  return true;
}

void check_failover(const Snapshot& now, Problems& out) {
  if (!now.nodes.empty() && std::ranges::none_of(now.nodes, &NodeState::primary))
    add_no_primary(now, out);
  std::set<int> refusing;
  std::string_view error;
  std::string_view fix;
  for (const NodeState& node : now.nodes) {
    if (node.check_login_error.empty()) continue;
    refusing.insert(node.id);
    error = node.check_login_error;
    fix = node.tls_failed ? kTlsFix : kCheckLoginFix;
  }
  const bool is_blocked =
      now.failover_mode == "blocked" && std::ranges::none_of(now.nodes, &NodeState::in_transition);
  const bool all_refuse = !refusing.empty() && refusing.size() == now.nodes.size();
  if (is_blocked && all_refuse)
    return add<CheckLoginBlocksFailover>(out, nodes_text(refusing), error, fix);
  if (is_blocked) add<FailoverBlocked>(out, reason_suffix(now.failover.obstacle.view()));
  if (!refusing.empty()) add<CheckLoginFails>(out, nodes_text(refusing), error, fix);
}

void check_pauses(const Snapshot& now, Problems& out) {
  if (now.failover_mode == "paused" && !now.failover.has_patroni) add<FailoverPaused>(out);
  if (now.patroni.paused) add<PatroniPaused>(out);
  for (const std::string& database : now.paused_databases)
    database.empty() ? add<AllPaused>(out) : add<DatabasePaused>(out, database);
  for (const std::string& database : now.disabled_databases) add<DatabaseDisabled>(out, database);
}

void check_patroni(const Snapshot& now, Problems& out) {
  if (!now.patroni.problem.view().empty()) add<PatroniSilent>(out, now.patroni.problem.view());
  if (now.discovers_nodes) {
    for (const shmem::PatroniStatus::Member& member : now.patroni.members()) {
      const bool runs = member.state.view() == "running" || member.state.view() == "streaming";
      if (runs && member.node < 0) add<UnlistedMember>(out, member.name.view());
    }
    return;
  }
  int streaming = 0;
  for (const NodeState& node : now.nodes) streaming += node.streaming_standbys;
  const auto listed = std::ssize(now.nodes) - 1;
  if (streaming > std::max<std::ptrdiff_t>(listed, 0))
    add<UnlistedStandby>(out, streaming, listed,
                         now.needs_node_list ? "Add it with pgweir add-node."
                                             : "Set patroni_urls, or add it with pgweir add-node.");
}

void check_commits(const shmem::FailoverStatus& now, Problems& out) {
  if (!now.blocked_commits.view().empty()) add<CommitsBlocked>(out, now.blocked_commits.view());
  if (!now.synchronous_problem.view().empty())
    add<SynchronousModeFails>(out, now.synchronous_problem.view());
  if (!now.slot_problem.view().empty()) add<LogicalSlot>(out, now.slot_problem.view());
  if (!now.hang_risk.view().empty()) add<FailoverRisk>(out, now.hang_risk.view());
  if (now.lacks_choice) add<AutoPromoteUnset>(out);
  if (!now.missing_rights.view().empty()) add<MissingRights>(out, now.missing_rights.view());
}

// Reports one problem at most, because each of these states explains the later ones.
void check_node_state(const Snapshot& now, const NodeState& node, Problems& out) {
  const std::string reason = reason_suffix(node.reason);
  const bool has_patroni = now.failover.has_patroni;
  if (node.second_primary && has_patroni) return add<SecondPatroniPrimary>(out, node.id);
  if (node.second_primary) return add<SecondPrimary>(out, node.id);
  if (node.fenced && has_patroni) return add<FencedUnderPatroni>(out, node.id);
  if (node.fenced) return add_fenced(now, node, out);
  if (node.status == "unknown") return add<NodeUnchecked>(out, node.id, reason);
  const bool is_listed_standby = !node.former_primary && !has_patroni;
  if (node.status == "down" && is_listed_standby) return add<StandbyDown>(out, node.id, reason);
  if (node.status == "drained" || node.status == "detached") return add_withdrawn(node, out);
  if (!node.up()) return add<NodeNotUp>(out, node.id, node.status, reason);
  if (node.replay_blocked) return add<ReplayBlocked>(out, node.id, reason);
  if (node.not_following && has_patroni) return add<NotFollowingUnderPatroni>(out, node.id, reason);
  if (node.not_following) return add<NodeNotFollowing>(out, node.id, reason);
  if (node.saturated) return add<NodeFull>(out, node.id, reason);
  if (node.failed_queries > 0) add<CheckQueryFails>(out, node.id);
}

// Lag and short bursts divert reads in normal operation, so only this case needs attention.
void check_read_share(const Snapshot& now, const NodeState& node, Problems& out) {
  constexpr double kMaxLostRatio = 0.5;
  const std::optional<Shortfall> lost = now.shortfall(node);
  if (!lost || lost->cause.code != "slow" || lost->ratio <= kMaxLostRatio) return;
  add<NodeAvoided>(out, node.id, lost->cause.explanation);
}

void check_lag(const Snapshot& now, const NodeState& node, Problems& out) {
  if (node.lag.measured_at == 0 || node.not_following) return; // that problem explains its lag
  const bool by_time = now.lag_limit_us > 0;                   // overrides the limit in bytes
  const bool loses_reads = by_time
                               ? node.lag.microseconds > now.lag_limit_us
                               : now.lag_limit_bytes > 0 && node.lag.bytes > now.lag_limit_bytes;
  const double seconds = static_cast<double>(node.lag.microseconds) / 1e6;
  const double intended = static_cast<double>(node.apply_delay_ms) / 1e3;
  const bool misses_reads = loses_reads && intended == 0;
  if (!misses_reads && seconds - intended <= kMaxLagSeconds) return;
  const std::string lag = loses_reads && !by_time ? findings::wal_size_text(node.lag.bytes)
                                                  : fmt::format("{:.1f} s", seconds);
  add<ReplicationLag>(out, node.id, lag, loses_reads ? " and gets no reads" : "",
                      node.replay_paused ? "Its replay is paused: see SHOW POOL_FAILOVER."
                                         : "Check its load and its replication.");
}

void check_queries(const Snapshot& now, const NodeState& node, Problems& out) {
  // With less than a query a second, one typo or one report would exceed the two limits.
  constexpr std::uint64_t kMinQueries = kWindowSeconds;
  const RecentQueries& recent = node.recent;
  if (recent.count() < kMinQueries) return;
  if (recent.error_ratio() > kMaxErrorRatio)
    add<NodeErrors>(out, node.id, 100 * recent.error_ratio());
  // Queries that have waited for a failover or a restart were not slow by themselves.
  const bool has_just_changed =
      node.changed_at != 0 && now.time - node.changed_at < 2 * std::int64_t{kWindowSeconds};
  if (recent.p99_seconds() > kMaxP99Seconds && !has_just_changed)
    add<NodeSlow>(out, node.id, kMaxP99Seconds);
}

// Waits for rows and advisory locks are routine, until they make clients wait for the pool.
bool has_lock_queue(const Snapshot& now, const NodeState& node) {
  constexpr std::int64_t kReportedWaitMs = 2000;
  const shmem::LockWaits::Queue& queue = node.lock_queue;
  return queue.waited_ms >= kReportedWaitMs && (queue.is_for_table || now.waiting_seconds > 0);
}

void add_lock_queue(const NodeState& node, Problems& out) {
  const shmem::LockWaits::Queue& queue = node.lock_queue;
  std::string holder = "a prepared transaction";
  std::string command = "COMMIT PREPARED or ROLLBACK PREPARED";
  if (queue.holder != 0) {
    holder = fmt::format("{}, which began {} s ago and is {}", queue.session.view(),
                         queue.holder_age_ms / 1000, queue.state.view());
    command = fmt::format("SELECT pg_terminate_backend({})", queue.holder);
  }
  if (!queue.statement.view().empty())
    holder += fmt::format(". Its last statement is \"{}\"", queue.statement.view());
  const std::string waiters =
      queue.waiters == 1 ? "1 session waits" : fmt::format("{} sessions wait", queue.waiters);
  add<LockQueue>(out, node.id, waiters, queue.waited_ms / 1000, holder, command);
}

void check_node(const Snapshot& now, const NodeState& node, Problems& out) {
  const std::size_t first = out.size();
  check_node_state(now, node, out);
  if (node.primary && now.primary_is_read_only) add<ReadOnlyPrimary>(out, node.id);
  if (has_lock_queue(now, node)) add_lock_queue(node, out);
  check_lag(now, node, out);
  check_read_share(now, node, out);
  check_queries(now, node, out);
  for (const auto& [name, bytes] : node.inactive_slots) {
    if (const auto slot = findings::test_inactive_slot(name, bytes, now.slot_warning_bytes))
      out.push_back(problem_of(slot->kind, fmt::format("Node {}: {}", node.id, slot->message())));
  }
  for (std::size_t i = first; i < out.size(); ++i) out[i].node = node.id;
}

void check_statements(const Snapshot& now, Problems& out) {
  for (const FillingStatement& one : now.filling_statements)
    add<StatementFillsPool>(out, one.fingerprint, one.connections, one.capacity, one.user,
                            one.database, one.suggested_limit());
  // A limit in the configuration is meant to stay.
  for (const admin::EffectiveLimit& limit : now.statement_limits) {
    if (limit.from_console) add<StatementLimited>(out, limit.fingerprint, limit.calls);
  }
}

void check_clients(const Snapshot& now, Problems& out) {
  constexpr std::int64_t kMaxWaitingSeconds = 10;
  const auto limit = static_cast<double>(now.max_clients);
  if (limit > 0 && static_cast<double>(now.clients) / limit > kMaxClientRatio)
    add<ClientLimit>(out, now.clients, now.max_clients);
  if (now.full_children > 0 || now.lacks_descriptors)
    add<DescriptorLimit>(out, now.client_capacity);
  const bool is_explained = std::ranges::any_of(now.nodes, [&](const NodeState& node) {
    return has_lock_queue(now, node) && node.lock_queue.is_for_table;
  });
  if (now.waiting_seconds >= kMaxWaitingSeconds && !is_explained)
    add<ClientsWaiting>(out, now.waiting_seconds);
  if (now.recent_login_failures > kMaxLoginFailures)
    add<LoginFailures>(out, now.recent_login_failures);
  for (const auto& [name, pool] : now.refused_pools)
    add<LoginRefused>(out, name.second, name.first, nodes_text(pool.nodes), pool.error);
}

void check_members(const Snapshot& now, Problems& out) {
  if (!now.members.empty() && !now.quorum) add<NoQuorum>(out);
  for (const MemberState& member : now.members) {
    if (!member.present) add<MemberAbsent>(out, member.id, member.host, member.state);
  }
  if (now.coordination == "disconnected") add<BudgetDisconnected>(out);
}

void check_warnings(const Snapshot& now, Problems& out) {
  if (!now.unwritable_work_dir.empty()) add<WorkDirUnwritable>(out, now.unwritable_work_dir);
  for (std::size_t i = 0; i < now.warnings.size(); ++i) {
    const std::string_view message = now.warnings.at(i).view();
    if (!message.empty()) out.push_back(problem_of(static_cast<findings::Kind>(i), message));
  }
}

void check_certificates(const Snapshot& now, Problems& out) {
  std::set<std::string> seen; // one file can have several uses
  for (const security::CertificateExpiry& one : now.certificates) {
    std::string text = fmt::format("{}: {}", one.warning(now.time), one.fix());
    if (!one.needs_renewal(now.time) || !seen.insert(text).second) continue;
    text.front() = 'A';
    one.has_expired(now.time) ? add<CertificateExpired>(out, text)
                              : add<CertificateExpires>(out, text);
  }
}

} // namespace

std::vector<Problem> find_problems(const Snapshot& now) {
  Problems out;
  if (!now.failover.lost_commits.view().empty())
    add<CommitsLost>(out, now.failover.lost_commits.view());
  const bool has_wrong_primary = check_configured_primary(now, out);
  if (!has_wrong_primary) check_commits(now.failover, out);
  if (!now.not_ready.empty()) add<NotReady>(out, now.not_ready);
  if (!has_wrong_primary) check_failover(now, out);
  check_pauses(now, out);
  check_patroni(now, out);
  check_statements(now, out);
  for (const NodeState& node : now.nodes) {
    if (!has_wrong_primary) check_node(now, node, out);
  }
  check_clients(now, out);
  check_members(now, out);
  check_warnings(now, out);
  check_certificates(now, out);
  std::ranges::stable_sort(out, std::greater(), &Problem::urgency);
  return out;
}

} // namespace weir::monitor

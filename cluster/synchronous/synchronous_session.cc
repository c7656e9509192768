#include "cluster/synchronous/synchronous_session.h"

#include "cluster/server_setting.h"
#include "cluster/standbys/conninfo.h"
#include "common/base/ascii.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/topology.h"

namespace weir::cluster {
namespace {

constexpr Milliseconds kSenderPeriod{250};
constexpr Milliseconds kStepPeriod{20};
constexpr Milliseconds kStepPatience{5000};

// A holder that has stopped polling belongs to a pgweir that is frozen or gone. The key is
// "weir", 48. The last two columns identify this connection and the holder.
constexpr const char* kTakeListLock =
    "SELECT pg_terminate_backend(pid) FROM pg_locks JOIN pg_stat_activity USING (pid) "
    "WHERE locktype = 'advisory' AND granted AND (classid, objid, objsubid) = (2003134834, 48, 2) "
    "AND datname = current_database() AND state_change < now() - interval '3 s'; "
    "WITH backends AS (SELECT pid, pid || ' ' || extract(epoch FROM backend_start) AS id "
    "FROM pg_stat_activity) "
    "SELECT pg_try_advisory_lock(2003134834, 48), pg_has_role('pg_read_all_stats', 'USAGE'), "
    "(SELECT id FROM backends WHERE pid = pg_backend_pid()), "
    "(SELECT min(id) FROM pg_locks JOIN backends USING (pid) "
    "WHERE locktype = 'advisory' AND granted AND (classid, objid, objsubid) = (2003134834, 48, 2) "
    "AND database = (SELECT oid FROM pg_database WHERE datname = current_database()))";

// One row for each WAL sender, and at least one. The join leaves out a sender that its standby has
// replaced after losing the connection.
constexpr std::string_view kSenderReport =
    "SELECT ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int8, "
    "pg_current_wal_flush_lsn() - '0/0', current_setting('synchronous_standby_names'), "
    "EXISTS (SELECT FROM pg_stat_activity "
    "WHERE wait_event IN ('CheckpointerMain', 'CheckpointWriteDelay')), "
    "r.application_name, r.state = 'streaming', r.sync_priority > 0, r.flush_lsn - '0/0', r.pid, "
    "CASE WHEN current_setting('synchronous_commit') = 'remote_apply' OR {} "
    "THEN COALESCE(r.replay_lsn - '0/0', 0) END "
    "FROM (SELECT) one LEFT JOIN pg_stat_replication r ON r.flush_lsn IS NOT NULL AND NOT EXISTS ("
    "SELECT FROM pg_stat_replication n WHERE n.application_name = r.application_name "
    "AND n.backend_start > GREATEST(r.reply_time, r.backend_start) AND n.flush_lsn >= r.flush_lsn)";

constexpr std::string_view kAnyRoleAwaitsReplay =
    "EXISTS (SELECT FROM pg_db_role_setting WHERE setconfig::text ~* 'synchronous_commit=remote_apply')";

PrimaryReport primary_report_in(const Result<SqlRows>& rows) {
  const SqlRow first = rows->empty() ? SqlRow() : rows->front();
  PrimaryReport report{
      monotonic_now(),     cell_number<std::uint32_t>(first, 0), cell_number(first, 1),
      cell_text(first, 2), cell_text(first, 3) == "t",           {}};
  for (const SqlRow& row : *rows) {
    if (row.size() != 10 || !row[4]) continue;
    report.senders.push_back({.name = lower(*row[4]),
                              .streaming = row[5] == "t",
                              .confirms = row[6] == "t",
                              .flushed = cell_number(row, 7),
                              .pid = cell_number(row, 8)});
    if (row[9]) report.senders.back().replayed = cell_number(row, 9);
  }
  return report;
}

} // namespace

SynchronousSession::SynchronousSession(ClusterContext& cluster, int primary)
    : cluster_(cluster), primary_(primary), server_(cluster.host.loop, cluster.login(primary)) {
  server_.on_idle_close(
      [this] { end(make_error(sqlstate::kConnectionFailure, "the connection was closed")); });
  lock();
}

void SynchronousSession::lock() {
  server_.ask_in_session(kTakeListLock, kStatementLimit, [this](const Result<SqlRows>& rows) {
    if (!rows) return end(rows.error());
    if (first_row_text(rows, 1) != "t")
      return end(make_error(sqlstate::kInsufficientPrivilege,
                            "pgweir's role is not a member of pg_monitor"));
    locked_ = first_row_text(rows) == "t";
    if (locked_) {
      cluster_.stored.set_list_holder(first_row_text(rows, 2));
      return poll();
    }
    next_.arm(kSenderPeriod);
    // A server process that waits for stalled storage outlives its connection, and keeps the lock.
    // Nobody else has changed the list then, so the stored set still holds.
    const std::string holder = first_row_text(rows, 3);
    if (holder == cluster_.stored.list_holder() && !holder.empty()) return;
    // The holder stores its set where this pgweir cannot read it.
    const SynchronousSet own = cluster_.synchronous.state().set;
    if (!cluster_.coordinator->has_members() && own.timeline != 0)
      cluster_.synchronous.offer({own.version + 1, 0, {}});
    // While the members of a pair cannot reach each other, the holder is the other member.
    if (cluster_.coordinator->alone())
      problem_ = "";
    else if (monotonic_now() - opened_at_ > kStepPatience)
      problem_ =
          "another pgweir manages the synchronous standbys. Use the watchdog, or turn auto_promote and synchronous_mode off in all proxies but one";
  });
}

// The settings of all roles are scanned only if the health check has found one that matters.
void SynchronousSession::poll() {
  const auto done = [this](const Result<SqlRows>& rows) {
    rows ? act(primary_report_in(rows)) : end(rows.error());
  };
  if (cluster_.layout().primary.may_override_commits)
    return server_.ask(fmt::format(kSenderReport, kAnyRoleAwaitsReplay), kStatementLimit, done);
  server_.ask_prepared(fmt::format(kSenderReport, "false"), kStatementLimit, done);
}

bool SynchronousSession::leaves_list(const std::string& list, SynchronousMode mode) {
  if (mode == SynchronousMode::Off) return true; // just reloaded
  // A mode that nobody has asked for must not replace a list that promises more.
  const bool is_stronger = parse_synchronous_list(list).required > 1;
  if (!is_stronger || !config::implies_synchronous_mode(cluster_.config())) return false;
  const SynchronousSet own = cluster_.synchronous.state().set;
  if (own.timeline != 0) cluster_.synchronous.offer({own.version + 1, 0, {}});
  problem_ = "it would weaken synchronous_standby_names, which requires several standbys. Set "
             "synchronous_mode = off to keep that list, or on to replace it";
  return true;
}

void SynchronousSession::act(PrimaryReport report) {
  const ReplicationLayout layout = cluster_.layout();
  if (leaves_list(report.list, layout.mode)) return next_.arm(kSenderPeriod);
  senders_.identify(report, layout.replicas);
  // Commits or the next failover wait for the first standby.
  const bool hurries = report.at - opened_at_ < SynchronousChoice::kLastStandbyPatience &&
                       cluster_.proven_standbys().empty() &&
                       std::ranges::any_of(layout.replicas, &Replica::may_follow);
  prepare_standbys(layout.replicas, report, hurries);
  const StandbyNames wanted = choice_.choose(report, layout.replicas, layout.mode);
  const bool was_changing = change_.step() != nullptr;
  const ListChange::Action action = change_.next(report, cluster_.synchronous.state(), wanted);
  judge_progress(report.at, wanted);
  if (action.store) cluster_.synchronous.offer(*action.store);
  if (was_changing && change_.step() == nullptr) {
    cluster_.check(primary_);
    cluster_.host.update_soon();
    if (!action.set_list && !wanted.empty()) return release_waiters();
  }
  if (follow_with_slots(wanted, report)) return;
  if (!action.set_list) {
    const bool is_prompt =
        change_.step() != nullptr && report.at - change_.step_began() < kSenderPeriod;
    return next_.arm(is_prompt ? kStepPeriod : hurries ? 2 * kStepPeriod : kSenderPeriod);
  }
  alter_setting(server_, "synchronous_standby_names", action.set_list,
                [this, before = report.list, list = *action.set_list](const Status& altered) {
                  if (!altered) return end(altered.error());
                  if (list != before)
                    log::info("node {}: changed synchronous_standby_names from '{}' to '{}'",
                              primary_, before, list);
                  next_.arm(kStepPeriod);
                });
}

void SynchronousSession::prepare_standbys(const Replicas& replicas, const PrimaryReport& report,
                                          bool hurries) {
  for (const Replica& replica : replicas) {
    wake(replica, report);
    if (hurries && report.identity_of(replica.name()) == SenderIdentity::Unknown)
      cluster_.check(replica.node);
    if (replica.up && replica.candidate && needs_new_name(replica, replicas, report))
      rename(replica);
  }
}

// A newly listed standby releases the waiting commits only with its next reply. Without new WAL,
// that takes until wal_receiver_status_interval.
void SynchronousSession::release_waiters() {
  server_.ask(
      "SET LOCAL synchronous_commit = local; SELECT pg_logical_emit_message(true, 'pgweir', 'list')",
      kStatementLimit, [this](const Result<SqlRows>& rows) {
        const bool is_lost = !rows && rows.error().sqlstate == sqlstate::kConnectionFailure;
        is_lost ? end(rows.error()) : next_.arm(kStepPeriod);
      });
}

bool SynchronousSession::follow_with_slots(const StandbyNames& listed,
                                           const PrimaryReport& report) {
  if (!cluster_.config().manage_synchronized_standby_slots) {
    slots_ = {};
    return false;
  }
  if (change_.step() != nullptr) return false; // the list is not settled
  const std::optional<SenderPids> senders = senders_of(listed, report);
  if (!senders || !slots_.is_due(*senders, report.at)) return false;
  slots_.follow(server_, *senders, [this](const Status& connected) {
    connected ? next_.arm(kStepPeriod) : end(connected.error());
  });
  return true;
}

void SynchronousSession::judge_progress(Monotonic now, const StandbyNames& wanted) {
  const ListStep* step = change_.step();
  if (step == nullptr || step->kind == ListStep::Kind::Barrier) {
    problem_ = slots_.problem();
    for (const auto& [node, renaming] : renamings_) {
      if (wanted.empty() && !renaming.error.empty()) problem_ = renaming.error;
    }
  } else if (now - change_.step_began() > kStepPatience) {
    problem_ =
        step->kind == ListStep::Kind::Store
            ? fmt::format("the synchronous standbys cannot be stored, because {}",
                          cluster_.synchronous.obstacle())
            : fmt::format(
                  "ALTER SYSTEM has no effect on synchronous_standby_names of node {}. Check the server's command line and log",
                  primary_);
    // The operator may have overwritten the value, so it is written again.
    if (step->kind == ListStep::Kind::SetList) change_ = ListChange();
  }
}

// After a restart of the primary, commits would wait up to 5 s for the standbys' next attempt to
// connect. A reload makes them try at once.
void SynchronousSession::wake(const Replica& replica, const PrimaryReport& report) {
  const bool is_awaited = report.at - opened_at_ < SynchronousChoice::kLastStandbyPatience &&
                          parse_synchronous_list(report.list).matches(replica.name()) &&
                          std::ranges::count(report.senders, replica.name(), &WalSender::name) == 0;
  if (!is_awaited || woken_.contains(replica.node)) return;
  ServerQuery& standby =
      woken_.try_emplace(replica.node, cluster_.host.loop, cluster_.login(replica.node))
          .first->second;
  standby.ask("SELECT pg_reload_conf()", kStatementLimit,
              [&standby](const Result<SqlRows>&) { standby.close(); });
}

// By default all standbys have the same name, such as 15/main or walreceiver.
void SynchronousSession::rename(const Replica& replica) {
  constexpr std::chrono::seconds kRenamePause{30};
  if (replica.facts.has_fixed_conninfo) return; // failover_risks() reports it
  Renaming& renaming = renamings_[replica.node];
  const bool was_allowed = std::exchange(renaming.is_allowed, replica.facts.allows_alter_system);
  if (monotonic_now() < renaming.retry_at && was_allowed == renaming.is_allowed) return;
  renaming.retry_at = monotonic_now() + kRenamePause;
  const std::string name = fmt::format("pgweir_node_{}", replica.node);
  if (replica.name().empty() || (replica.name() == name && !replica.facts.has_other_name))
    return log::warning("node {} cannot be a synchronous standby: {}", replica.node,
                        replica.name().empty() ? "sr_check_user needs pg_monitor to read its name"
                                               : "another standby uses its application_name");
  renaming.standby = cluster_.new_query(replica.node);
  ServerQuery& standby = *renaming.standby;
  const auto report = [this, &standby, node = replica.node, name](const Status& renamed) {
    standby.close();
    cluster_.check(node);
    std::string& error = renamings_.at(node).error;
    error.clear();
    if (renamed)
      return log::info(
          "node {}: changed its application_name to {}, because a synchronous standby needs a distinct name",
          node, name);
    error = fmt::format(
        "node {} needs a distinct application_name in its primary_conninfo, and pgweir could not set one: {}",
        node, renamed.error().one_line());
    log::warning("{}", error);
  };
  standby.ask("SHOW primary_conninfo", kStatementLimit,
              [&standby, name, report](const Result<SqlRows>& rows) {
                if (!rows) return report(fail(rows.error()));
                const Result<std::string> conninfo =
                    with_application_name(first_row_text(rows), name);
                conninfo ? alter_setting(standby, "primary_conninfo", *conninfo, report)
                         : report(fail(conninfo.error()));
              });
}

void SynchronousSession::end(const Error& error) {
  // The health check reports a primary that has failed.
  const bool was_cut_off = locked_ && (error.sqlstate == sqlstate::kConnectionFailure ||
                                       error.sqlstate.starts_with("57"));
  if (!was_cut_off)
    problem_ = fmt::format("synchronous_standby_names of node {} cannot be managed: {}", primary_,
                           error.one_line());
  retry_at_ = monotonic_now() + (locked_ && !was_cut_off ? kStepPatience : kSenderPeriod);
  next_.disarm();
  server_.close();
}

} // namespace weir::cluster

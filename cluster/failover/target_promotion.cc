#include "cluster/failover/target_promotion.h"

#include "cluster/server_setting.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"

namespace weir::cluster {
namespace {

constexpr Milliseconds kPromotionPause{20}; // between two looks
constexpr Milliseconds kStrayPause{50};
// A command need not wait for its promotion. That first ends the WAL receiver, and then recovery.
constexpr Milliseconds kStrayBegins{200};
constexpr Milliseconds kStrayEnds{3000};

// No standby is listed before it streams on the new timeline. One that has received WAL beyond the
// fork, even during the promotion, would confirm commits with positions of the old one.
StandbyNames first_list(const ClusterContext& cluster, const ChangeState& change) {
  const bool has_follower = std::ranges::any_of(cluster.layout().replicas, [&](auto& other) {
    return other.node != change.target.number() && other.up && other.may_follow();
  });
  const bool waits = has_follower || cluster.synchronous_mode() == SynchronousMode::Strict;
  return waits ? StandbyNames{kNoStandby} : StandbyNames{};
}

} // namespace

TargetPromotion::TargetPromotion(ClusterContext& cluster, const ChangeState& change,
                                 Milliseconds limit, Done done)
    : cluster_(cluster), change_(change), limit_(limit), done_(std::move(done)),
      standbys_(cluster.layout().replicas),
      target_(cluster.host.loop, cluster.login(change.target.number())) {
  pause_.set(cluster.host.loop, [this] { is_requested_ ? await_promotion() : look_for_strays(); });
  if (cluster.synchronous_mode() == SynchronousMode::Off) {
    run_command();
    return;
  }
  alter_setting(target_, "synchronous_standby_names", list_text(first_list(cluster, change)),
                [this](const Status& altered) {
                  target_.close();
                  if (altered) return run_command();
                  const std::string error =
                      fmt::format("could not set synchronous_standby_names on node {}: {}",
                                  change_.target, altered.error().one_line());
                  log::warning("{}", error);
                  cluster_.synchronous_mode() == SynchronousMode::Strict
                      ? done_(TaskState::Failed, error)
                      : run_command();
                });
}

void TargetPromotion::cancel() {
  alive_.reset();
  pause_.disarm();
  target_.close();
}

void TargetPromotion::run_command() {
  const bool in_failover = change_.kind == ChangeKind::Failover && change_.outage.command_ran;
  const bool in_switchover = change_.kind == ChangeKind::Switchover &&
                             cluster_.config().switchover_runs_failover_command &&
                             cluster_.has_script(NodeEvent::PrimaryLost);
  if (change_.kind == ChangeKind::Switchover)
    cluster_.script_calls.begin_switchover(change_.primary);
  if (!in_failover && !in_switchover) return promote();
  cluster_.script_calls.promote(
      change_.primary, change_.target, cluster_.config(),
      [this, in_failover, alive = std::weak_ptr(alive_)](const Status& ended) {
        if (!ended && in_failover)
          log::warning("the failover command failed: {}", ended.error().one_line());
        if (alive.expired()) return;
        if (in_failover) return done_(ended ? TaskState::Done : TaskState::Uncertain, {});
        command_ended_at_ = monotonic_now();
        look_for_strays();
      });
}

void TargetPromotion::look_for_strays() {
  const std::vector<shmem::Observation> seen = cluster_.nodes.observations();
  bool target_is_promoted = false;
  bool is_certain = true;
  for (const Replica& standby : standbys_) {
    if (!cluster_.view().has(standby.node)) continue;
    const shmem::Observation& now = seen.at(NodeId(standby.node).index());
    const bool is_target = standby.node == change_.target.number();
    if (now.in_recovery == 0 && is_target) {
      target_is_promoted = true;
    } else if (now.in_recovery == 0) {
      strays_[standby.node] = now.promoted_at_lsn;
    } else if (standby.up) {
      const bool is_fresh =
          now.asked_at_ms >= monotonic_milliseconds(command_ended_at_ + kStrayBegins);
      is_certain = is_certain && is_fresh && (is_target || now.streams);
    }
  }
  if (!is_certain && !target_is_promoted && monotonic_now() < command_ended_at_ + kStrayEnds) {
    cluster_.check_all();
    return pause_.arm(kStrayPause);
  }
  if (const int slow = stopped_standby(); strays_.empty() && !target_is_promoted && slow >= 0)
    return done_(
        TaskState::Failed,
        fmt::format(
            "node {} has not streamed since the failover command ran, which may be promoting it",
            slow));
  if (strays_.empty() || target_is_promoted) return promote();
  done_(
      TaskState::Failed,
      fmt::format(
          "the failover command has promoted node {} instead, which must be rebuilt with pgweir rejoin. "
          "Make the command promote node %m, or set switchover_runs_failover_command = off",
          strays_.begin()->first));
}

// A standby without a WAL receiver, although its upstream servers run; -1 if there is none.
int TargetPromotion::stopped_standby() const {
  if (cluster_.view().primary < 0) return -1;
  const std::vector<shmem::Observation> seen = cluster_.nodes.observations();
  for (const Replica& standby : standbys_) {
    const bool should_stream =
        standby.up && !standby.facts.follows_late() && standby.node != change_.target.number();
    if (should_stream && cluster_.view().has(standby.node) &&
        seen.at(NodeId(standby.node).index()).receiver == shmem::Receiver::None)
      return standby.node;
  }
  return -1;
}

// A target that the command has promoted is left alone.
void TargetPromotion::promote() {
  until_ = monotonic_now() + limit_;
  ask_role([this] { request_promotion(); });
}

void TargetPromotion::ask_role(std::function<void()> if_standby) {
  const auto answered = [this, if_standby = std::move(if_standby)](const Result<SqlRows>& rows) {
    if (!rows) return give_up(rows.error().one_line());
    if (first_row_text(rows) == "t") return if_standby();
    target_.close();
    done_(TaskState::Done, {});
  };
  target_.ask("SELECT pg_catalog.pg_is_in_recovery()", time_until(until_), answered);
}

// pg_promote() does not wait, because that would hide whether the server is still alive.
void TargetPromotion::request_promotion() {
  const auto answered = [this](const Result<SqlRows>& rows) {
    // Without an answer it may have been done.
    is_requested_ = rows || rows.error().sqlstate == sqlstate::kConnectionFailure;
    if (!rows) return give_up(rows.error().one_line());
    if (first_row_text(rows) != "t")
      return give_up("pg_promote() returned false; see the server's log");
    pause_.arm(kPromotionPause);
  };
  target_.ask("SELECT pg_catalog.pg_promote(false)", time_until(until_), answered);
}

void TargetPromotion::await_promotion() {
  if (monotonic_now() >= until_)
    return give_up("pg_promote() was called, but the server is still in recovery");
  // A standby that gets the request during an attempt to reconnect still pauses for
  // wal_retrieve_retry_interval. A reload ends that pause.
  if (++looks_ == 10 || looks_ == 50)
    return target_.ask("SELECT pg_catalog.pg_reload_conf()", time_until(until_),
                       [this](const Result<SqlRows>&) { await_promotion(); });
  ask_role([this] { pause_.arm(kPromotionPause); });
}

void TargetPromotion::give_up(const std::string& error) {
  target_.close();
  log::warning("node {} could not be promoted: {}", change_.target, error);
  const bool may_be_promoted = is_requested_ || command_ended_at_ != Monotonic{};
  done_(may_be_promoted ? TaskState::Uncertain : TaskState::Failed, error);
}

} // namespace weir::cluster

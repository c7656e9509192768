#include "cluster/standbys/followers.h"

#include <algorithm>

#include "cluster/server_setting.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/topology.h"

namespace weir::cluster {
namespace {

constexpr Milliseconds kRepointLimit{30000};
constexpr Milliseconds kRepointPause{50}; // between two looks
// A standby has this long to follow by itself. Attempts then become rarer, up to the longest pause.
constexpr Monotonic::duration kFollowGrace = std::chrono::seconds(5);
constexpr Monotonic::duration kLongestRepointPause = std::chrono::minutes(5);

} // namespace

// Points one standby to the primary by SQL: creates its replication slot there, changes the address
// in its primary_conninfo, and waits until it receives WAL of the new timeline.
class Followers::Move {
public:
  Move(Followers& owner, const NodeAddress& standby, const NodeAddress& primary,
       const std::vector<NodeAddress>& standbys)
      : owner_(owner), node_(standby.node), primary_(primary.node) {
    at_standby_.ask(
        "SELECT pg_catalog.current_setting('primary_conninfo'), pg_catalog.current_setting('primary_slot_name')",
        time_until(until_), [this, standby, primary, standbys](const Result<SqlRows>& rows) {
          if (!rows)
            return ended(
                "could not read its replication settings", rows.error(),
                "grant pg_read_all_settings to recovery_user, or to sr_check_user if that is not set");
          const auto sender = new_sender(first_row_text(rows), standby, primary, standbys);
          if (!sender) return end(fail(sender.error()));
          conninfo_ = sender->conninfo;
          const std::string slot = first_row_text(rows, 1);
          slot.empty() || !sender->is_primary ? point() : make_slot(slot);
        });
  }

  void report() const {
    if (!outcome_) {
      owner_.failed_.push_back(node_);
      return log::warning("could not make node {} follow node {}: {}", node_, primary_,
                          outcome_.error().one_line());
    }
    shmem::Observation seen;
    host_.mapping.observations().read(node_, seen);
    const char* outcome = "now follows";
    if (seen.replication.follows_late())
      outcome = "has its replay delayed or paused, and will later follow";
    if (!seen.replication.can_replay())
      outcome = "cannot replay (see SHOW POOL_FAILOVER), and so cannot yet follow";
    log::info("node {} {} node {}", node_, outcome, primary_);
  }

private:
  void make_slot(const std::string& slot) {
    at_primary_.ask(
        create_slot_sql(slot), time_until(until_), [this, slot](const Result<SqlRows>& rows) {
          if (!rows)
            return ended(
                fmt::format("could not create its replication slot \"{}\" on the new primary",
                            slot),
                rows.error(),
                "create the slot there, and give pgweir's role the REPLICATION attribute");
          point();
        });
  }

  void point() {
    if (!conninfo_) return look();
    const auto on_altered = [this](const Status& altered) {
      altered ? look() : ended("could not change its primary_conninfo", altered.error(), "");
    };
    alter_setting(at_standby_, "primary_conninfo", conninfo_, on_altered, time_until(until_));
  }

  // Only the new primary has its timeline, so that shows where the standby receives from.
  void look() {
    shmem::Observation standby;
    shmem::Observation primary;
    const bool read = host_.mapping.observations().read(node_, standby) &&
                      host_.mapping.observations().read(primary_, primary);
    const bool follows = standby.timeline != 0
                             ? standby.streams && standby.timeline == primary.timeline
                             : primary.lsn != 0 && standby.lsn == primary.lsn;
    if (read && primary.in_recovery == 0 && follows) return end({});
    const bool fork_is_known =
        read && primary.promoted_at_lsn != 0 && standby.timeline < primary.timeline;
    const bool has_diverged = fork_is_known && standby.timeline != 0 &&
                              !standby.timeline_may_be_higher &&
                              standby.replication.replayed > primary.promoted_at_lsn;
    if (has_diverged)
      return end(fail(make_error(sqlstate::kObjectNotInPrerequisiteState,
                                 "it has replayed WAL that the new primary lacks", {},
                                 "run pgweir rejoin there")));
    if (read && standby.replication.follows_late()) {
      if (!fork_is_known || !is_past_fork(standby.lsn, primary.promoted_at_lsn)) return end({});
      return end(fail(make_error(sqlstate::kObjectNotInPrerequisiteState,
                                 "it has received WAL that the new primary lacks", {},
                                 "run pgweir rejoin there if it does not follow after its delay")));
    }
    // A reload ends the pause of 5 s that follows a failed attempt to stream.
    constexpr std::array kReloadAtLook{4, 10, 30};
    if (std::ranges::count(kReloadAtLook, ++looks_) > 0 && !at_standby_.busy())
      at_standby_.ask("SELECT pg_catalog.pg_reload_conf()", time_until(until_),
                      [](const Result<SqlRows>&) {});
    if (monotonic_now() >= until_) {
      return end(
          fail(make_error(sqlstate::kConnectionFailure,
                          "it was pointed to the new primary, but receives no WAL from it", {},
                          "see the standby's log; it may have to be rebuilt with pgweir rejoin")));
    }
    host_.mapping.looks().add(node_);
    owner_.cluster_.check(primary_);
    next_.arm(kRepointPause);
  }

  void ended(const std::string& what, const Error& error, const char* hint) {
    const bool lost = error.sqlstate == sqlstate::kConnectionFailure;
    end(fail(make_error(error.sqlstate, fmt::format("{}: {}", what, error.one_line()), {},
                        lost ? std::string() : std::string(hint))));
  }
  void end(Status status) {
    at_standby_.close();
    at_primary_.close();
    next_.disarm();
    outcome_ = std::move(status);
    if (--owner_.moves_running_ > 0) return;
    for (const Move& move : owner_.moves_) move.report();
    host_.update_soon();
  }

  Followers& owner_;
  const ClusterHost& host_ = owner_.cluster_.host;
  const int node_;
  const int primary_;
  const Monotonic until_ = monotonic_now() + kRepointLimit;
  ServerQuery at_standby_{host_.loop, owner_.cluster_.login(node_)};
  ServerQuery at_primary_{host_.loop, owner_.cluster_.login(primary_)};
  Timer next_{host_.loop, [this] { look(); }};
  int looks_ = 0;
  std::optional<std::string> conninfo_; // that it shall have
  Status outcome_;
};

Followers::Followers(ClusterContext& cluster) : cluster_(cluster) {}
Followers::~Followers() = default;

void Followers::repoint(NodeId primary, NodeId replaced, bool requested) {
  failed_.clear();
  if (cluster_.has_script(NodeEvent::Follow)) return run_script(primary, replaced);
  const bool repoints = config::repoints_standbys(cluster_.config());
  if (!requested && (!repoints || cluster_.managed_by_patroni())) return;
  std::vector<int> standbys;
  for (int id = 0; id < cluster_.view().count; ++id) {
    const shmem::Node& node = cluster_.view().at(id);
    const bool is_standby =
        node.role == shmem::NodeRole::Standby && node.status == shmem::NodeStatus::Up;
    if (is_standby && id != primary.number()) standbys.push_back(id);
  }
  start(primary.number(), standbys);
}

void Followers::run_script(NodeId primary, NodeId replaced) {
  // As in Pgpool-II, also for the old primary and for nodes that are down.
  for (int id = 0; id < cluster_.view().count; ++id) {
    if (id == primary.number() || cluster_.view().at(id).status == shmem::NodeStatus::Unused)
      continue;
    const NodeChange change{id, primary.number(), replaced.number(), replaced.number()};
    ++scripts_running_;
    cluster_.scripts.run(NodeEvent::Follow, change, cluster_.config(),
                         [this, id](const Status& ended) {
                           if (!ended) failed_.push_back(id);
                           if (--scripts_running_ == 0) cluster_.host.update_soon();
                         });
  }
}

void Followers::start(int primary, const std::vector<int>& standbys) {
  failed_.clear();
  moves_.clear();
  moves_running_ = standbys.size();
  std::vector<NodeAddress> addresses;
  addresses.reserve(standbys.size());
  for (const int id : standbys) addresses.push_back(cluster_.address(id));
  for (const NodeAddress& standby : addresses)
    moves_.emplace_back(*this, standby, cluster_.address(primary), addresses);
  if (standbys.empty()) cluster_.host.update_soon();
}

void Followers::repoint_latecomers(bool settled) {
  const bool is_our_job = cluster_.coordinator->leads() &&
                          config::repoints_standbys(cluster_.config()) &&
                          !cluster_.managed_by_patroni() && !cluster_.has_script(NodeEvent::Follow);
  const bool paused = cluster_.failover_mode() == shmem::FailoverMode::Paused;
  if (!settled || !is_our_job || paused) return latecomers_.clear();
  const std::vector<int> behind = left_behind(cluster_.view(), cluster_.nodes.observations());
  std::erase_if(latecomers_,
                [&](const auto& one) { return std::ranges::count(behind, one.first) == 0; });
  const Monotonic now = monotonic_now();
  std::vector<int> due;
  for (const int id : behind) {
    Latecomer& late = latecomers_.try_emplace(id, Latecomer{now, now + kFollowGrace}).first->second;
    if (now < late.due || moves_running_ > 0) continue;
    late.due = now + std::clamp((now - late.since) / 4, kFollowGrace, kLongestRepointPause);
    due.push_back(id);
  }
  if (!due.empty()) start(cluster_.view().primary, due);
}

} // namespace weir::cluster

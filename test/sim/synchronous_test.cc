// The steps of synchronous_mode against a model of PostgreSQL and the store. Processes reload at
// different times, standbys stall, writes to the store arrive late, leaders change, and the primary
// fails. As in PostgreSQL, a sender confirms by its name and position alone: it may serve another
// program, or a standby with a recovery target or on an abandoned timeline. After every event, a
// promotion that the proof allows must keep all acknowledged commits.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <random>

#include "cluster/synchronous/commit_proof.h"
#include "cluster/synchronous/sender_check.h"
#include "cluster/synchronous/synchronous_plan.h"
#include "test/sim/seeds.h"

namespace weir::cluster {
namespace {

// All is the three before it. A LateNamesake is a limit in doc/reference/failover.md.
enum class Hazard { None, Fork, RecoveryTarget, Namesake, All, LateNamesake };
// Names is the rule of release 0.10.0.
enum class Trust { Reports, Names };

class ReplicationWorld {
public:
  ReplicationWorld(unsigned seed, ListChange::Planner planner, Hazard hazard,
                   Trust trust = Trust::Reports)
      : random_(seed), mode_(seed % 3 == 0 ? SynchronousMode::Strict : SynchronousMode::On),
        planner_(planner), hazard_(hazard), trust_(trust), change_(planner) {}

  // False if a commit could be lost.
  bool run(int events) {
    for (int event = 0; event < events; ++event) {
      const auto kind = random_() % 200;
      kind < 11 ? fault(kind) : work();
      if (!is_safe()) return false;
    }
    return true;
  }
  // Without further faults, all standbys become synchronous.
  bool recovers() {
    for (Standby& standby : standbys_) {
      standby.stalled = standby.drained = false;
      rebuild(standby);
    }
    for (int event = 0; event < 2000 && stored_.names_on(timeline_).size() < standbys_.size();
         ++event)
      work();
    return stored_.names_on(timeline_).size() == standbys_.size();
  }
  // Without further faults, the LateNamesake stops counting and all commits are safe again.
  bool notices_the_namesake() {
    for (Standby& standby : standbys_) standby.stalled = standby.drained = false;
    const auto is_over = [&] { return !stored_.names.contains(standbys_[0].name) && is_safe(); };
    for (int event = 0; event < 2000 && !is_over(); ++event) work();
    return is_over();
  }
  std::uint32_t promotions() const { return timeline_ - 1; }

private:
  struct Standby {
    std::string name;
    std::uint64_t sent = 0;
    std::uint64_t flushed = 0;
    bool confirms = false; // as its WAL sender last loaded the list
    bool stalled = false;
    bool drained = false;
    Hazard hazard = Hazard::None;
    std::uint64_t usable = 0; // with a hazard, a promotion would keep only this much
    std::uint32_t timeline = 1;
    std::uint64_t pid = 0;

    std::uint64_t kept() const { return hazard == Hazard::None ? flushed : usable; }
    // What the node reports. `flushed` is what its sender claims.
    StandbyWal wal() const {
      return {timeline, hazard == Hazard::Namesake ? usable : flushed,
              hazard == Hazard::RecoveryTarget};
    }
  };
  bool has(Hazard hazard) const { return hazard_ == hazard || hazard_ == Hazard::All; }
  void rebuild(Standby& standby) {
    if (standby.hazard == Hazard::None) return;
    standby = {.name = standby.name,
               .sent = written_,
               .flushed = written_,
               .timeline = timeline_,
               .pid = ++last_pid_};
  }
  // Two namesakes are noticed only by the reports after their next confirmation: that of a listed
  // standby, and one at the very position of its node. Only a LateNamesake is one of them.
  void endanger(Standby& standby, Hazard hazard) {
    const auto names_it = [&](const SynchronousSet& set) {
      return set.names.contains(standby.name);
    };
    const bool is_listed = file_.contains(standby.name) || loaded_.contains(standby.name) ||
                           names_it(stored_) || std::ranges::any_of(offers_, names_it);
    const bool is_noticed_late =
        hazard == Hazard::Namesake && (is_listed || standby.flushed == written_);
    const bool occurs = hazard_ == Hazard::LateNamesake
                            ? is_noticed_late && &standby == &standbys_.front()
                            : has(hazard) && !is_noticed_late;
    if (!occurs || standby.hazard != Hazard::None) return;
    standby.hazard = hazard;
    standby.usable = standby.flushed;
    if (hazard == Hazard::Namesake) standby.sent = standby.flushed = written_;
    standby.pid = ++last_pid_;
    standby.confirms = loaded_.contains(standby.name);
  }
  Standby& any_standby() { return standbys_.at(random_() % standbys_.size()); }

  void work() {
    switch (random_() % 10) {
    case 0: return commit();
    case 1: loaded_ = file_; return;
    case 2: return run_checkpointer();
    case 3: return deliver_offer();
    case 4:
    case 5: return poll();
    default: return run_sender(any_standby());
    }
  }
  void fault(std::uint_fast32_t kind) {
    if (kind < 3) any_standby().stalled ^= true;
    if (kind == 3 || kind == 4) any_standby().drained ^= true;
    if (kind == 5) now_ += std::chrono::seconds(7);
    if (kind == 6) replace_leader();
    if (kind == 7 && random_() % 3 == 0) fail_over();
    if (kind == 8)
      endanger(any_standby(), random_() % 2 == 0 ? Hazard::Namesake : Hazard::RecoveryTarget);
    if (kind > 8) rebuild(any_standby());
  }

  void commit() {
    ++written_;
    if (!commits_wait_) acknowledged_ = written_;
  }
  void run_checkpointer() {
    commits_wait_ = !loaded_.empty();
    if (!commits_wait_) acknowledged_ = written_;
  }
  // One turn of its loop, from the point where it can be stopped: replies, reload, send.
  void run_sender(Standby& standby) {
    if (standby.stalled) return;
    standby.flushed = standby.sent;
    if (standby.confirms)
      acknowledged_ = std::max(acknowledged_, std::min(standby.flushed, written_));
    standby.confirms = loaded_.contains(standby.name);
    if (standby.hazard != Hazard::Fork) standby.sent = written_;
  }
  void deliver_offer() {
    if (offers_.empty()) return;
    const auto offer = offers_.begin() + static_cast<std::ptrdiff_t>(random_() % offers_.size());
    if (offer->version == stored_.version + 1) stored_ = *offer;
    offers_.erase(offer);
  }
  // The offers of the former leader stay on their way.
  void replace_leader() {
    senders_ = {};
    choice_ = {};
    change_ = ListChange(planner_);
  }

  void poll() {
    now_ += Milliseconds(100);
    PrimaryReport report{
        now_, timeline_, written_, list_text(loaded_), commits_wait_ != loaded_.empty(), {}};
    Replicas replicas;
    for (const Standby& standby : standbys_) {
      const bool streams = standby.hazard != Hazard::Fork;
      report.senders.push_back({standby.name, streams, standby.confirms, standby.flushed,
                                SenderIdentity::Node, standby.pid});
      const bool is_candidate =
          !standby.drained && (trust_ == Trust::Names || !standby.wal().has_recovery_target);
      replicas.push_back(
          {0, true, is_candidate, {}, false, shmem::NodeStatus::Up, now_, streams, standby.wal()});
      replicas.back().facts.name.assign(standby.name);
    }
    if (trust_ == Trust::Reports) senders_.identify(report, replicas);
    const ListChange::Action action =
        change_.next(report, {stored_}, choice_.choose(report, replicas, mode_));
    if (action.store && std::ranges::count(offers_, *action.store) == 0)
      offers_.push_back(*action.store);
    if (action.set_list) file_ = parse_synchronous_list(*action.set_list).lowered();
  }

  bool is_safe() const {
    if (stored_.timeline != timeline_ || stored_.names.empty() || trust_ == Trust::Names)
      return !has_lost_;
    return !has_lost_ && std::ranges::any_of(standbys_, [&](const Standby& standby) {
      return stored_.names.contains(standby.name) && standby.timeline == timeline_ &&
             standby.wal().lsn >= acknowledged_;
    });
  }
  // The old primary rejoins in the place of the promoted standby.
  void fail_over() {
    std::vector<shmem::Observation> seen;
    for (const Standby& standby : standbys_) {
      shmem::Observation& one = seen.emplace_back();
      one.belief = random_() % 5 == 0 ? shmem::Belief::Down : shmem::Belief::Up;
      one.in_recovery = 1;
      one.timeline = trust_ == Trust::Names && stored_.names.contains(standby.name)
                         ? timeline_
                         : standby.timeline;
      one.lsn = one.belief == shmem::Belief::Up ? standby.wal().lsn : 0;
      one.replication.has_recovery_target =
          trust_ == Trust::Reports && standby.wal().has_recovery_target;
      one.replication.name.assign(standby.name);
      one.replication.knows_wal_end = true;
    }
    const CommitProof proof = prove_commits(stored_, timeline_, seen, 0);
    const auto target =
        std::ranges::find_if(seen, [&](const auto& one) { return proof.covers(one); });
    if (target == seen.end()) return;
    promote(standbys_.at(static_cast<std::size_t>(target - seen.begin())));
  }
  void promote(const Standby& target) {
    has_lost_ = target.kept() < acknowledged_;
    written_ = target.kept();
    ++timeline_;
    for (Standby& standby : standbys_) {
      standby.pid = ++last_pid_;
      standby.confirms = false;
      standby.usable = std::min(standby.kept(), written_);
      if (standby.hazard == Hazard::Fork) continue;
      // The old primary can restart during the promotion, and send more WAL.
      if (&standby != &target && has(Hazard::Fork) && random_() % 3 == 0) {
        standby.hazard = Hazard::Fork;
        standby.sent = standby.flushed = written_ + 1 + random_() % 100;
        continue;
      }
      standby.timeline = timeline_;
      standby.sent = standby.flushed = std::min(standby.flushed, written_);
      // A namesake at the very position of its node would be a LateNamesake: see endanger().
      const bool turns_late = standby.hazard == Hazard::Namesake && standby.usable == written_;
      if (turns_late && hazard_ != Hazard::LateNamesake) rebuild(standby);
    }
    file_ = trust_ == Trust::Names ? stored_.names : StandbyNames{kNoStandby};
    file_.erase(target.name);
    loaded_ = file_;
    commits_wait_ = !loaded_.empty();
    replace_leader();
  }

  std::mt19937 random_;
  const SynchronousMode mode_;
  const ListChange::Planner planner_;
  const Hazard hazard_;
  const Trust trust_;
  Monotonic now_ = Monotonic{} + std::chrono::hours(1);
  // The servers
  std::array<Standby, 3> standbys_{
      {{.name = "a", .pid = 1}, {.name = "b", .pid = 2}, {.name = "c", .pid = 3}}};
  std::uint64_t last_pid_ = 3;
  std::uint32_t timeline_ = 1;
  std::uint64_t written_ = 1;
  std::uint64_t acknowledged_ = 0;
  StandbyNames file_;
  StandbyNames loaded_; // by the postmaster
  bool commits_wait_ = false;
  bool has_lost_ = false;
  // pgweir
  SynchronousSet stored_;
  std::vector<SynchronousSet> offers_;
  SenderCheck senders_;
  SynchronousChoice choice_;
  ListChange change_;
};

#ifdef NDEBUG
constexpr unsigned kReplicationSeeds = 5000;
#else
constexpr unsigned kReplicationSeeds = 30;
#endif
constexpr int kReplicationEvents = 2000;

TEST(SynchronousSimulation, no_acknowledged_commit_is_lost) {
  std::uint32_t promotions = 0;
  for (unsigned number = 0; number < kReplicationSeeds; ++number) {
    const unsigned seed = number + sim::seed_offset();
    ReplicationWorld world(seed, steps_to, seed % 4 == 0 ? Hazard::None : Hazard::All);
    ASSERT_TRUE(world.run(kReplicationEvents)) << "seed " << seed;
    ASSERT_TRUE(world.recovers()) << "seed " << seed;
    promotions += world.promotions();
  }
  EXPECT_GT(promotions, kReplicationSeeds / 4);
}

bool loses_a_commit(ListChange::Planner planner, Hazard hazard = Hazard::None,
                    Trust trust = Trust::Reports) {
  for (unsigned seed = 0; seed < 1000; ++seed) {
    if (!ReplicationWorld(seed, planner, hazard, trust).run(kReplicationEvents)) return true;
  }
  return false;
}

#ifdef __OPTIMIZE__ // these need hundreds of seeds
TEST(SynchronousSimulation, a_late_namesake_endangers_commits_only_until_it_is_noticed) {
  unsigned endangered = 0;
  for (unsigned seed = 0; seed < 500; ++seed) {
    ReplicationWorld world(seed, steps_to, Hazard::LateNamesake);
    if (world.run(kReplicationEvents)) continue;
    ++endangered;
    ASSERT_TRUE(world.notices_the_namesake()) << "seed " << seed;
  }
  EXPECT_GT(endangered, 0U) << "the limit is gone, so remove it from the manual";
}

TEST(SynchronousSimulation, fails_if_a_name_counts_as_proof) {
  for (const Hazard hazard : {Hazard::Fork, Hazard::RecoveryTarget, Hazard::Namesake})
    EXPECT_TRUE(loses_a_commit(steps_to, hazard, Trust::Names)) << static_cast<int>(hazard);
}
#endif

TEST(SynchronousSimulation, fails_without_the_barrier) {
  EXPECT_TRUE(loses_a_commit([](const StandbyNames& proven, const StandbyNames& wanted) {
    ListSteps steps = steps_to(proven, wanted);
    std::erase(steps, ListStep{ListStep::Kind::Barrier, wanted});
    return steps;
  }));
}

TEST(SynchronousSimulation, fails_if_a_standby_is_listed_before_it_is_stored) {
  EXPECT_TRUE(loses_a_commit([](const StandbyNames& proven, const StandbyNames& wanted) {
    ListSteps steps = steps_to(proven, wanted);
    if (!wanted.empty()) std::swap(steps[0], steps[1]);
    return steps;
  }));
}

TEST(SynchronousSimulation, fails_if_the_list_is_emptied_before_the_set) {
  EXPECT_TRUE(loses_a_commit([](const StandbyNames& proven, const StandbyNames& wanted) {
    ListSteps steps = steps_to(proven, wanted);
    if (wanted.empty()) std::swap(steps[0], steps[1]);
    return steps;
  }));
}

} // namespace
} // namespace weir::cluster

// The steps of synchronous_mode against a model of PostgreSQL and the store. Processes reload at
// different times, standbys stall, writes to the store arrive late, leaders change, and the primary
// fails. After every event, a promotion that the proof allows must keep all acknowledged commits.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <random>

#include "cluster/commit_proof.h"
#include "cluster/synchronous_plan.h"

namespace weir::cluster {
namespace {

class ReplicationWorld {
public:
  ReplicationWorld(unsigned seed, ListChange::Planner planner)
      : random_(seed), mode_(seed % 3 == 0 ? SynchronousMode::Strict : SynchronousMode::On),
        planner_(planner), change_(planner) {}

  // False if a commit could be lost.
  bool run(int events) {
    for (int event = 0; event < events; ++event) {
      const auto kind = random_() % 200;
      kind < 8 ? fault(kind) : work();
      if (!is_safe()) return false;
    }
    return true;
  }
  // Without further faults, all standbys become synchronous.
  bool recovers() {
    for (Standby& standby : standbys_) standby.stalled = standby.drained = false;
    for (int event = 0; event < 2000 && stored_.names_on(timeline_).size() < standbys_.size();
         ++event)
      work();
    return stored_.names_on(timeline_).size() == standbys_.size();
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
  };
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
    if (standby.confirms) acknowledged_ = std::max(acknowledged_, standby.flushed);
    standby.confirms = loaded_.contains(standby.name);
    standby.sent = written_;
  }
  void deliver_offer() {
    if (offers_.empty()) return;
    const auto offer = offers_.begin() + static_cast<std::ptrdiff_t>(random_() % offers_.size());
    if (offer->version == stored_.version + 1) stored_ = *offer;
    offers_.erase(offer);
  }
  // The offers of the former leader stay on their way.
  void replace_leader() {
    choice_ = {};
    change_ = ListChange(planner_);
  }

  void poll() {
    now_ += Milliseconds(100);
    PrimaryReport report{
        now_, timeline_, written_, list_text(loaded_), commits_wait_ != loaded_.empty(), {}};
    Replicas replicas;
    for (const Standby& standby : standbys_) {
      report.senders.push_back({standby.name, true, standby.confirms, standby.flushed});
      replicas.push_back({0, true, !standby.drained, {}});
      replicas.back().facts.name.assign(standby.name);
    }
    const ListChange::Action action =
        change_.next(report, {stored_}, choice_.choose(report, replicas, mode_));
    if (action.store && std::ranges::count(offers_, *action.store) == 0)
      offers_.push_back(*action.store);
    if (action.set_list) file_ = parse_synchronous_list(*action.set_list).lowered();
  }

  bool is_safe() const {
    if (stored_.timeline != timeline_ || stored_.names.empty()) return !has_lost_;
    return !has_lost_ && std::ranges::any_of(standbys_, [&](const Standby& standby) {
      return stored_.names.contains(standby.name) && standby.flushed >= acknowledged_;
    });
  }
  // The old primary rejoins in the place of the promoted standby.
  void fail_over() {
    std::vector<shmem::Observation> seen;
    for (const Standby& standby : standbys_) {
      shmem::Observation& one = seen.emplace_back();
      one.belief = random_() % 5 == 0 ? shmem::Belief::Down : shmem::Belief::Up;
      one.in_recovery = 1;
      one.timeline = timeline_;
      one.lsn = one.belief == shmem::Belief::Up ? standby.flushed : 0;
      one.replication.name.assign(standby.name);
      one.replication.knows_wal_end = true;
    }
    const CommitProof proof = prove_commits(stored_, timeline_, seen, 0);
    const auto target =
        std::ranges::find_if(seen, [&](const auto& one) { return proof.covers(one); });
    if (target == seen.end()) return;
    has_lost_ = target->lsn < acknowledged_;
    written_ = target->lsn;
    ++timeline_;
    for (Standby& standby : standbys_)
      standby.sent = standby.flushed = std::min(standby.flushed, written_);
    file_ = stored_.names;
    file_.erase(std::string(target->replication.name.view()));
    replace_leader();
  }

  std::mt19937 random_;
  const SynchronousMode mode_;
  const ListChange::Planner planner_;
  Monotonic now_ = Monotonic{} + std::chrono::hours(1);
  // The servers
  std::array<Standby, 3> standbys_{{{"a"}, {"b"}, {"c"}}};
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
  for (unsigned seed = 0; seed < kReplicationSeeds; ++seed) {
    ReplicationWorld world(seed, steps_to);
    ASSERT_TRUE(world.run(kReplicationEvents)) << "seed " << seed;
    ASSERT_TRUE(world.recovers()) << "seed " << seed;
    promotions += world.promotions();
  }
  EXPECT_GT(promotions, kReplicationSeeds / 4);
}

bool loses_a_commit(ListChange::Planner planner) {
  for (unsigned seed = 0; seed < 1000; ++seed) {
    if (!ReplicationWorld(seed, planner).run(kReplicationEvents)) return true;
  }
  return false;
}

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

#include "cluster/nodes/new_primary.h"

#include <gtest/gtest.h>

#include <memory>

namespace weir::cluster {
namespace {

using shmem::Belief;
using shmem::Observation;

constexpr std::int64_t kNow = 10'000;
constexpr RequiredWal kRecord{.system = 9, .timeline = 1, .server = 7, .lsn = 500, .seen_at_ms = 1};

Observation server(std::int8_t in_recovery, std::uint32_t timeline, std::uint64_t lsn) {
  Observation seen;
  seen.port = 5432;
  seen.belief = Belief::Up;
  seen.system = 9;
  seen.started_at = 8;
  seen.asked_at_ms = kNow;
  seen.lsn_moved_at_ms = 1;
  seen.in_recovery = in_recovery;
  seen.timeline = timeline;
  seen.lsn = lsn;
  return seen;
}
Observation restarted(std::uint64_t lsn) {
  return server(0, 1, lsn);
}
Observation promoted(std::uint64_t fork) {
  Observation seen = server(0, 2, 9'000);
  seen.promoted_at_lsn = fork;
  return seen;
}
Observation standby(std::uint64_t lsn, std::uint32_t timeline = 1) {
  return server(1, timeline, lsn);
}
Observation silent() {
  Observation seen;
  seen.port = 5432;
  seen.belief = Belief::Down;
  return seen;
}
template <typename Change> Observation with(Observation seen, Change change) {
  change(seen);
  return seen;
}
Observation streaming(Observation seen, std::int64_t asked_at_ms = kNow) {
  seen.streams = true;
  seen.receiver = shmem::Receiver::Steady;
  seen.asked_at_ms = asked_at_ms;
  return seen;
}

struct Nodes {
  explicit Nodes(std::vector<Observation> from) : seen(std::move(from)) {
    view->count = static_cast<int>(seen.size());
    for (int id = 0; id < view->count; ++id) view->at(id).port = 5432;
  }
  ClusterSight sight(const RequiredWal& required, bool is_alone = false) const {
    return {*view, seen, required, view->count - 1, is_alone, kNow};
  }
  std::unique_ptr<shmem::NodeView> view = std::make_unique<shmem::NodeView>();
  std::vector<Observation> seen;
};

TEST(NewPrimary, the_first_node_passes_or_fails) {
  using enum Fitness;
  struct Row {
    const char* name;
    std::vector<Observation> seen; // the last node was the primary
    Fitness expected;
    RequiredWal required = kRecord;
    bool is_alone = false;
  };
  const auto patroni = [](Observation& one) { one.replication.has_patroni = true; };
  const auto half_record = [](Observation& one) { one.replication.replayed = 500; };
  const auto unsure = [](Observation& one) { one.timeline_may_be_higher = true; };
  RequiredWal just_raised = kRecord;
  just_raised.seen_at_ms = kNow;
  const std::vector<Row> rows{
      {"the best standby", {promoted(500), standby(400), silent()}, Fit},
      {"behind the record", {promoted(400), silent(), silent()}, LacksWal},
      {"behind a standby", {promoted(500), standby(600), silent()}, LacksWal},
      {"a standby has half a record", {promoted(500), with(standby(8192), half_record)}, Fit},
      {"a standby follows it", {promoted(500), streaming(standby(9'000, 2))}, Fit},
      {"a standby may follow it", {promoted(500), with(standby(600), unsure)}, Fit},
      {"a standby's last WAL is unseen",
       {promoted(500), streaming(standby(500), 1)},
       AwaitsStandbys},
      {"a restart", {restarted(500), standby(500)}, Fit},
      {"an older snapshot", {restarted(400), silent()}, LacksWal},
      {"checked before its standby", {restarted(400), standby(500)}, AwaitsOwnCheck, just_raised},
      {"Patroni's leader", {with(promoted(400), patroni), standby(600)}, Fit},
      {"no WAL positions", {server(0, 0, 0), silent()}, Fit, {}},
      {"no record, all answer", {restarted(500), standby(500)}, Fit, {}},
      {"no record, one is silent", {restarted(500), standby(500), silent()}, LacksEvidence, {}},
      {"no record, a follower", {restarted(500), streaming(standby(500)), silent()}, Fit, {}},
      {"no record, the only node", {restarted(500)}, Fit, {}},
      {"no record, a standby is ahead", {restarted(400), standby(500)}, LacksWal, {}},
      {"a lone member", {promoted(500), silent()}, LacksPeer, kRecord, true},
      {"the old primary has stepped down", {promoted(500), standby(500)}, Fit, kRecord, true},
  };
  for (const Row& row : rows) {
    const Nodes nodes(row.seen);
    const ClusterSight sight = nodes.sight(row.required, row.is_alone);
    EXPECT_EQ(enum_name(fitness_of(0, sight)), enum_name(row.expected)) << row.name;
    EXPECT_LT(unfit_reason(0, row.expected, sight).size(), shmem::Node().reason.chars.size());
  }
}

TEST(NewPrimary, an_address_may_move_away_from_a_primary_that_runs_on) {
  const Nodes nodes({promoted(500), streaming(standby(600)), silent()});
  ClusterSight sight = nodes.sight(kRecord);
  EXPECT_EQ(fitness_of(0, sight), Fitness::LacksWal);
  sight.last_primary = 0;
  EXPECT_EQ(fitness_of(0, sight), Fitness::Fit);
}

TEST(NewPrimary, a_standby_that_a_restored_server_turns_away_shows_no_old_primary) {
  for (const RequiredWal& record : {kRecord, RequiredWal{}}) {
    Nodes nodes({promoted(500), streaming(standby(600), kNow - 1)});
    const auto fitness = [&] {
      ClusterSight sight = nodes.sight(record);
      sight.last_primary = 0;
      sight.fresh_since_ms = kNow;
      return fitness_of(0, sight);
    };
    EXPECT_EQ(fitness(), Fitness::AwaitsStandbys) << "the check is from before the restore";
    nodes.view->primary = 0;
    EXPECT_NE(fitness(), Fitness::LacksWal) << "without an outage, that check counts";
    EXPECT_NE(fitness(), Fitness::AwaitsStandbys) << "a wait would strand that standby";
    nodes.seen[1].asked_at_ms = kNow;
    nodes.seen[1].receiver = shmem::Receiver::New;
    EXPECT_EQ(fitness(), Fitness::AwaitsStandbys) << "its receiver has just started";
    nodes.seen[1].streams = false;
    EXPECT_EQ(fitness(), Fitness::LacksWal);
  }
}

TEST(NewPrimary, without_a_record_a_server_must_reach_the_standbys_that_stream_from_it) {
  Nodes nodes({restarted(400), streaming(standby(500))});
  nodes.seen[1].lsn_moved_at_ms = kNow;
  const RequiredWal required = raised(nodes.sight({}));
  EXPECT_EQ(fitness_of(0, nodes.sight(required)), Fitness::AwaitsOwnCheck);
  ++nodes.seen[0].asked_at_ms;
  EXPECT_EQ(fitness_of(0, nodes.sight(required)), Fitness::LacksWal);
  nodes.seen[0].lsn = 500;
  nodes.seen[1].lsn = 600;
  EXPECT_EQ(fitness_of(0, nodes.sight(required)), Fitness::Fit);
}

TEST(NewPrimary, only_standbys_of_the_primarys_timeline_raise_the_position) {
  Nodes nodes({standby(600), standby(900, 2), standby(800)});
  nodes.view->at(2).admin = shmem::NodeAdmin::Fenced;
  EXPECT_EQ(raised(nodes.sight(kRecord)).lsn, 600U);
}

TEST(NewPrimary, a_promotion_must_keep_all_known_wal) {
  const auto primary_at = [](std::uint64_t lsn) {
    return with(restarted(lsn), [](Observation& one) { one.started_at = kRecord.server; });
  };
  const auto loss = [](std::vector<Observation> seen, const RequiredWal& required = kRecord) {
    return promotion_loss(0, Nodes(std::move(seen)).sight(required));
  };
  EXPECT_EQ(loss({standby(500), standby(400), primary_at(500)}), "");
  EXPECT_EQ(loss({standby(500), standby(600), primary_at(500)}), "node 1 has WAL that it lacks");
  EXPECT_EQ(loss({standby(500), primary_at(700)}), "it lacks 200 bytes of the primary's WAL");
  EXPECT_EQ(loss({standby(400), silent()}), "it lacks 100 bytes of the primary's WAL");
  EXPECT_EQ(loss({standby(500), silent()}, {}), "");
  EXPECT_NE(loss({standby(500), silent(), silent()}, {}), "");
}

} // namespace
} // namespace weir::cluster

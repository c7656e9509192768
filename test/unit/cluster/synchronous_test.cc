#include <gtest/gtest.h>

#include "cluster/status_file.h"
#include "cluster/synchronous/commit_proof.h"
#include "cluster/synchronous/replication_risks.h"
#include "cluster/synchronous/sender_check.h"
#include "cluster/synchronous/synchronized_slots.h"
#include "cluster/synchronous/synchronous_plan.h"

namespace weir::cluster {
namespace {

using namespace std::chrono_literals;
using enum SenderIdentity;

Replica replica(int node, const char* list = "") {
  Replica made{node, true, true, {}};
  made.facts.name.assign("n" + std::to_string(node));
  made.facts.synchronous_list.assign(list);
  made.facts.commits_wait = made.facts.knows_wal_end = true;
  return made;
}

// Node 0 is a lost primary with this list. Standby N has WAL up to 100 N.
std::vector<shmem::Observation> after_loss(const char* list, int confirming,
                                           const std::set<int>& down) {
  std::vector<shmem::Observation> seen;
  for (int node = 0; node < 4; ++node) {
    shmem::Observation& one = seen.emplace_back();
    one.replication = replica(node, list).facts;
    one.replication.confirming = confirming;
    one.in_recovery = node == 0 ? 0 : 1;
    one.belief = node == 0 || down.contains(node) ? shmem::Belief::Down : shmem::Belief::Up;
    one.timeline = 2;
    one.lsn = 100U * static_cast<std::uint64_t>(node);
  }
  return seen;
}

TEST(SynchronousList, reads_every_form) {
  const std::tuple<const char*, int, bool> rows[] = {{"", 0, false},
                                                     {" ", 0, false},
                                                     {"n1", 1, true},
                                                     {"n2, N1", 1, true},
                                                     {"*", 1, true},
                                                     {"\"*\"", 1, true},
                                                     {"2(n1,n2)", 2, true},
                                                     {"any 2 (n2, n3)", 2, false},
                                                     {"FIRST 3 (\"n1\", *)", 3, true},
                                                     {"\"2 (n1)\"", 1, false},
                                                     {"2, n10", 1, false}};
  for (const auto& [text, required, has_n1] : rows) {
    EXPECT_EQ(parse_synchronous_list(text).required, required) << text;
    EXPECT_EQ(parse_synchronous_list(text).matches("n1"), has_n1) << text;
  }
}

TEST(SynchronousRecord, a_cut_or_damaged_line_proves_nothing) {
  const SynchronousRecord record{{7, 2, {"15/main", "n2"}}, false};
  const std::string text = synchronous_text(record);
  EXPECT_EQ(text, "# synchronous: shared 7 2 15/main n2 ;\n");
  EXPECT_EQ(synchronous_in(text), record);
  EXPECT_EQ(synchronous_in("up\r\n# synchronous: shared 7 2 15/main n2 ;\r\n"), record);
  for (std::size_t size = 0; size + 1 < text.size(); ++size)
    EXPECT_TRUE(synchronous_in(text.substr(0, size)).set.names.empty()) << size;
  EXPECT_TRUE(set_in("7 2 n1 \"x ;").names.empty());
}

TEST(SynchronousChoice, drops_a_stalled_standby_sooner_than_the_last_one) {
  for (const SynchronousMode mode : {SynchronousMode::On, SynchronousMode::Strict}) {
    SynchronousChoice choice;
    PrimaryReport report{Monotonic{} + 1h, 1, 0, "", true, {}};
    const auto after = [&](Milliseconds time, std::uint64_t primary, std::uint64_t n1,
                           std::uint64_t n2) {
      report.at += time;
      report.flushed = primary;
      report.senders = {{"n1", true, true, n1, Node},
                        {"n2", true, true, n2, Node},
                        {"barman", true, true, primary}};
      StandbyNames names = choice.choose(report, {replica(1), replica(2)}, mode);
      report.list = list_text(names);
      return names;
    };
    EXPECT_EQ(after(0s, 10, 10, 10), (StandbyNames{"n1", "n2"}));
    EXPECT_EQ(after(1h, 10, 10, 10), (StandbyNames{"n1", "n2"})) << "idle";
    EXPECT_EQ(after(2s, 20, 20, 10), (StandbyNames{"n1", "n2"}));
    EXPECT_EQ(after(2s, 30, 30, 10), StandbyNames{"n1"});
    EXPECT_EQ(after(5s, 90, 31, 10), StandbyNames{"n1"});
    EXPECT_EQ(after(5s, 99, 32, 10), StandbyNames{"n1"}) << "slow, but it moves";
    EXPECT_EQ(after(7s, 99, 32, 10),
              mode == SynchronousMode::On ? StandbyNames{} : StandbyNames{"n1"});
    EXPECT_EQ(after(1s, 99, 32, 99), StandbyNames{"n2"});
  }
}

TEST(SynchronousChoice, lists_no_namesake_and_no_more_than_fit) {
  PrimaryReport report{Monotonic{} + 1h, 1, 10, "", true, {{"n1", true, false, 10}}};
  Replicas replicas;
  for (int node = 1; node < 9; ++node) {
    replicas.push_back(replica(node));
    report.senders.push_back({replicas.back().name(), true, false, 10, Node});
  }
  replicas[1].candidate = false;
  EXPECT_EQ(SynchronousChoice().choose(report, replicas, SynchronousMode::On),
            (StandbyNames{"n3", "n4", "n5", "n6", "n7"}));
  EXPECT_EQ(SynchronousChoice().choose(report, {}, SynchronousMode::Strict),
            StandbyNames{kNoStandby});
}

TEST(SenderCheck, a_sender_counts_only_for_what_its_node_reports) {
  using Change = void (*)(Replicas&);
  const std::tuple<const char*, Change, SenderIdentity> rows[] = {
      {"it follows", [](Replicas&) {}, Node},
      {"it is down", [](Replicas& all) { all[0].status = shmem::NodeStatus::Down; }, Unconfirmed},
      {"it is no node", [](Replicas& all) { all.erase(all.begin()); }, Unconfirmed},
      {"it has not answered since", [](Replicas& all) { all[0].asked_at = {}; }, Unknown},
      {"it does not stream", [](Replicas& all) { all[0].streams = false; }, Foreign},
      {"it is behind", [](Replicas& all) { all[0].wal.lsn = 1; }, Foreign},
      {"another timeline", [](Replicas& all) { all[0].wal.timeline = 1; }, Foreign},
      {"a recovery target", [](Replicas& all) { all[0].wal.has_recovery_target = true; }, Foreign},
      {"it cascades", [](Replicas& all) { all[1].facts.downstream.assign(" n1 "); }, Foreign}};
  for (const auto& [name, change, identity] : rows) {
    for (const bool advances : {true, false}) {
      SenderCheck check;
      PrimaryReport report{Monotonic{} + 1h, 2, 100, "", true, {{"n1", true, true, 10}}};
      for (int round = 0; round < 4; ++round) {
        Replicas all{replica(1), replica(2)};
        all[0].asked_at = report.at + 1ms;
        all[0].streams = true;
        all[0].wal = {2, report.senders[0].flushed};
        change(all);
        report.at += 1s;
        report.senders[0].flushed += advances ? 1 : 0;
        check.identify(report, all);
      }
      EXPECT_EQ(report.senders[0].identity, advances || identity == Node ? identity : Unknown)
          << name;
    }
  }
}

TEST(SenderCheck, a_position_beyond_the_primary_is_of_another_timeline) {
  PrimaryReport report{Monotonic{} + 1h,  2,    100,
                       list_text({"n1"}), true, {{"n1", false, true, 900}}};
  SenderCheck().identify(report, {replica(1)});
  EXPECT_EQ(SynchronousChoice().choose(report, {replica(1)}, SynchronousMode::Strict),
            StandbyNames{kNoStandby});
}

TEST(CommitProof, only_an_incomplete_record_may_be_missing_at_the_fork) {
  EXPECT_FALSE(lacks_commits(8000, 8000, 8000));
  EXPECT_FALSE(lacks_commits(8000, 81920, 8000));
  EXPECT_TRUE(lacks_commits(8000, 8040, 0));
  EXPECT_TRUE(lacks_commits(8000, 81920, 8040));
}

TEST(CommitProof, needs_the_final_position_of_every_stored_standby) {
  const SynchronousSet set{1, 2, {"n1", "n2"}};
  std::vector<shmem::Observation> seen = after_loss("", 0, {});
  const CommitProof proof = prove_commits(set, 2, seen, 0);
  EXPECT_FALSE(proof.covers(seen[1]));
  EXPECT_TRUE(proof.covers(seen[2]));
  EXPECT_TRUE(proof.covers(seen[3]));
  seen[3].timeline = 1;
  EXPECT_FALSE(proof.covers(seen[3]));
  seen[2].timeline = 1;
  EXPECT_FALSE(proof.covers(seen[2])) << "although it is listed";
  seen[2].timeline_may_be_higher = true;
  EXPECT_TRUE(proof.covers(seen[2]));
  EXPECT_NE(prove_commits(set, 3, seen, 0).gap, "") << "the set of an earlier primary";
  EXPECT_NE(prove_commits(set, 2, after_loss("", 0, {1}), 0).gap, "");
  EXPECT_EQ(prove_commits(set, 2, after_loss("", 0, {3}), 0).gap, "");
  EXPECT_TRUE(prove_commits(set, 2, seen, 1).is_pending);
  seen[1].replication.knows_wal_end = false;
  EXPECT_TRUE(prove_commits(set, 2, seen, 0).is_pending);
}

TEST(CommitProof, counts_the_silent_standbys_of_an_operators_list) {
  const std::tuple<const char*, int, std::set<int>, int> rows[] = {
      {"", 0, {1}, -1},          {"n1", 1, {1}, 1},          {"n1", 1, {2}, -1},
      {"ANY 1 (*)", 3, {2}, 2},  {"ANY 1 (*)", 2, {2}, -1}, // the primary had lost it already
      {"ANY 2 (*)", 3, {2}, -1}, {"ANY 2 (*)", 3, {2, 3}, 2}};
  for (const auto& [list, confirming, down, silent] : rows)
    EXPECT_EQ(silent_confirmer(after_loss(list, confirming, down), 0), silent) << list;
}

TEST(ReplicationRisks, the_targets_own_list_decides_whether_commits_hang) {
  using enum SynchronousMode;
  const std::tuple<SynchronousMode, const char*, bool, bool> rows[] = {
      // mode, list, node 2 is up, hangs
      {Off, "", false, false},  {Off, "n1", true, true},
      {Off, "n2", true, false}, {Off, "*", true, false},
      {Off, "*", false, true},  {Off, "ANY 2 (n0, n1, n2)", true, true},
      {On, "n1", false, false}, {Strict, "n1", true, false},
      {Strict, "", false, true}};
  for (const auto& [mode, list, other_is_up, hangs] : rows) {
    ReplicationLayout layout{mode, {}, {replica(1, list), replica(2)}};
    layout.replicas[1].up = other_is_up;
    EXPECT_EQ(!switchover_objection(layout, layout.replicas[0]).empty(), hangs) << list;
  }
}

TEST(ReplicationRisks, a_cascading_standby_does_not_vouch_for_a_foreign_sender) {
  ReplicationLayout layout{SynchronousMode::Off, replica(0, "*").facts, {replica(1), replica(2)}};
  layout.primary.confirming = 2;
  EXPECT_EQ(data_loss_cause(layout, {}), "");
  layout.replicas[0].facts.downstream.assign(" n2 ");
  EXPECT_NE(data_loss_cause(layout, {}), "");
}

TEST(CommitProof, the_position_of_a_failed_candidate_still_counts) {
  const SynchronousSet set{1, 2, {"n1", "n2"}};
  const std::vector<int> first{1};
  const std::vector<int> second{2};
  std::vector<shmem::Observation> seen = after_loss("", 0, {1});
  EXPECT_TRUE(prove_commits(set, 2, seen, 0, first).covers(seen[2]));
  EXPECT_NE(prove_commits(set, 2, seen, 0, second).gap, "");
  seen[1].replication.knows_wal_end = false;
  EXPECT_NE(prove_commits(set, 2, seen, 0, first).gap, "") << "it has restarted meanwhile";
  seen = after_loss("", 0, {2});
  EXPECT_FALSE(prove_commits(set, 2, seen, 0, second).covers(seen[1])) << "it has less WAL";
}

TEST(SynchronizedSlots, a_listed_standby_without_a_sender_keeps_the_setting) {
  PrimaryReport primary;
  primary.senders = {{.name = "n1", .pid = 11}, {.name = "n2", .pid = 12}};
  EXPECT_EQ(senders_of({"n2"}, primary), SenderPids{12});
  EXPECT_EQ(senders_of({}, primary), SenderPids{});
  EXPECT_EQ(senders_of({kNoStandby}, primary), std::nullopt);
}

TEST(CommitWatch, a_busy_primary_is_not_blocked) {
  CommitWatch watch;
  shmem::ReplicationFacts primary = replica(0, "n1").facts;
  primary.confirming = 1;
  for (std::int64_t second = 1; second < 9; ++second) {
    ++primary.oldest_waiting_xid;
    EXPECT_FALSE(watch.is_blocked(primary, second * 1000));
  }
  EXPECT_FALSE(watch.is_blocked(primary, 9000));
  EXPECT_TRUE(watch.is_blocked(primary, 11000));
}

} // namespace
} // namespace weir::cluster

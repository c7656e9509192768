#include "cluster/nodes/standby_progress.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

namespace weir::cluster {
namespace {

using enum shmem::Receiver;

constexpr std::uint64_t kSegment = 1U << 20U;
constexpr int kStall = kStallMs / 1000 + 1;

// Node 0 is the primary. Node 1 is under test. Node 2 is down unless a test starts it.
class StandbyProgressTest : public testing::Test {
protected:
  StandbyProgressTest() {
    view_->count = 3;
    for (std::size_t id = 0; id < 3; ++id) {
      view_->nodes.at(id).port = 5432;
      view_->nodes.at(id).status = id < 2 ? shmem::NodeStatus::Up : shmem::NodeStatus::Down;
      view_->nodes.at(id).role = id == 0 ? shmem::NodeRole::Primary : shmem::NodeRole::Standby;
      seen_[id].in_recovery = id == 0 ? 0 : 1;
      seen_[id].timeline = 1;
      seen_[id].started_at = 1;
      seen_[id].segment_bytes = kSegment;
    }
  }
  // Checks once a second, and returns whether node 1 gets reads. A primary at 0 is down.
  bool reads(std::uint64_t primary, std::uint64_t standby, shmem::Receiver receiver,
             int seconds = 1) {
    view_->primary = primary == 0 ? -1 : 0;
    seen_[0].lsn = primary;
    seen_[1].lsn = standby;
    seen_[1].receiver = receiver;
    seen_[1].streams = receiver == New || receiver == Steady;
    for (int i = 0; i < seconds; ++i) {
      for (shmem::Observation& one : seen_) one.asked_at_ms += 1000;
      progress_->apply(*view_, seen_, false);
    }
    return !view_->nodes[1].not_following();
  }
  void restart() { ++seen_[1].started_at; }

  std::unique_ptr<shmem::NodeView> view_ = std::make_unique<shmem::NodeView>();
  std::vector<shmem::Observation> seen_{3};
  std::unique_ptr<StandbyProgress> progress_ = std::make_unique<StandbyProgress>();
};

TEST_F(StandbyProgressTest, a_returned_standby_needs_a_steady_receiver) {
  EXPECT_TRUE(reads(100, 100, New)) << "at pgweir's start";
  restart();
  EXPECT_FALSE(reads(100, 100, None, kStall)) << "an idle primary proves nothing";
  EXPECT_FALSE(reads(100, 100, New)) << "the primary may still reject it";
  EXPECT_FALSE(reads(200, 100, Steady)) << "connected, but receives nothing";
  EXPECT_TRUE(reads(200, 150, Steady));
}

TEST_F(StandbyProgressTest, replay_of_its_own_wal_is_no_proof) {
  EXPECT_FALSE(reads(100, 50, None));
  EXPECT_FALSE(reads(200, 100, None));
  EXPECT_TRUE(reads(200, 101, None)) << "written after it returned";
}

TEST_F(StandbyProgressTest, only_a_standby_that_lacks_wal_stalls) {
  EXPECT_TRUE(reads(100, 100, Steady));
  EXPECT_TRUE(reads(100, 100, None, 60));
  EXPECT_TRUE(reads(200, 100, None, kStall - 2));
  EXPECT_FALSE(reads(200, 100, None, 2));
  EXPECT_TRUE(reads(200, 200, Steady));
  EXPECT_FALSE(reads(300, 200, Steady, kStall)) << "a connection that delivers nothing";
}

TEST_F(StandbyProgressTest, an_archive_is_complete_up_to_the_current_segment) {
  EXPECT_FALSE(reads(kSegment + 500, kSegment, None)) << "a base backup ends there too";
  seen_[1].restores = true;
  EXPECT_TRUE(reads(kSegment + 900, kSegment, None, 60));
  EXPECT_FALSE(reads(2 * kSegment + 1, kSegment, None, kStall));
  EXPECT_TRUE(reads(2 * kSegment + 1, 2 * kSegment - 40, None));
}

TEST_F(StandbyProgressTest, positions_decide_if_the_receiver_is_hidden) {
  EXPECT_FALSE(reads(100, 50, Unknown));
  EXPECT_TRUE(reads(100, 100, Unknown));
  restart();
  EXPECT_TRUE(reads(100, 0, Unknown, 60)) << "nothing is known";
}

TEST_F(StandbyProgressTest, another_timeline_is_no_progress) {
  EXPECT_TRUE(reads(100, 100, Steady));
  seen_[0].timeline = 2;
  EXPECT_FALSE(reads(200, 300, Steady, kStall));
  EXPECT_FALSE(reads(200, 400, Steady));
  seen_[1].timeline = 2;
  EXPECT_TRUE(reads(200, 200, Steady));
}

TEST_F(StandbyProgressTest, wal_beyond_the_fork_ends_its_reads_at_once) {
  EXPECT_TRUE(reads(100, 100, Steady));
  seen_[0].timeline = 2;
  seen_[0].promoted_at_lsn = 100;
  EXPECT_TRUE(reads(200, 100, Steady)) << "it can still follow";
  EXPECT_FALSE(reads(200, 150, Steady));
}

TEST_F(StandbyProgressTest, more_wal_than_a_new_primary_ends_its_reads_at_once) {
  EXPECT_TRUE(reads(300, 300, Steady));
  seen_[0].timeline = 2;
  EXPECT_FALSE(reads(200, 300, Steady));
}

TEST_F(StandbyProgressTest, at_the_start_another_timeline_gets_no_grace_period) {
  seen_[0].timeline = 2;
  EXPECT_FALSE(reads(200, 100, Steady));
}

TEST_F(StandbyProgressTest, without_a_primary_reads_go_on) {
  EXPECT_TRUE(reads(200, 100, Steady));
  EXPECT_TRUE(reads(0, 100, None, 60));
  restart();
  EXPECT_TRUE(reads(0, 100, None));
  view_->nodes[2].status = shmem::NodeStatus::Up;
  seen_[2].lsn = 200;
  EXPECT_FALSE(reads(0, 100, None)) << "another standby has more";
}

TEST_F(StandbyProgressTest, a_stalled_standby_stays_out_without_a_primary) {
  EXPECT_TRUE(reads(100, 100, Steady));
  EXPECT_FALSE(reads(200, 100, None, kStall));
  restart();
  EXPECT_FALSE(reads(0, 100, None));
}

} // namespace
} // namespace weir::cluster

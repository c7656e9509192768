#include "health/replay_obstacle.h"

#include <gtest/gtest.h>

#include <memory>
#include <vector>

namespace weir::health {
namespace {

shmem::Observation server(bool standby, std::uint32_t timeline, std::int32_t locks) {
  shmem::Observation seen;
  seen.in_recovery = standby ? 1 : 0;
  seen.timeline = timeline;
  seen.replication.replay_parameters = {100, 8, 10, 0, locks};
  return seen;
}

TEST(ReplayObstacle, ComparesTheStandbyWithItsCurrentPrimary) {
  shmem::Observation stranger = server(false, 3, 128);
  stranger.system = 7;
  const struct {
    std::vector<shmem::Observation> others;
    bool paused;
    const char* expected;
  } rows[] = {
      {{server(false, 2, 64)}, false, ""},
      {{server(false, 2, 32)}, false, ""},
      {{server(false, 2, 64)}, true, ""},
      {{server(false, 2, 128)}, false, "max_locks_per_transaction is 64 and the primary's is 128"},
      {{server(false, 1, 128), server(false, 2, 64)}, false, ""},
      {{server(false, 1, 128)}, false, ""},
      {{server(true, 2, 128), stranger}, false, ""},
      {{}, true, "has paused its replay"},
  };
  for (const auto& [others, paused, expected] : rows) {
    shmem::Observation standby = server(true, 2, 64);
    standby.replication.replay_paused = paused;
    const std::string obstacle = replay_obstacle(standby, others);
    EXPECT_EQ(obstacle.empty(), *expected == '\0') << obstacle;
    EXPECT_NE(obstacle.find(expected), std::string::npos) << obstacle;
  }
}

// Each check of a standby copies the result, so it must not grow with the size of the table.
TEST(ReplayObstacle, OnlyObservedServersCountAsWritable) {
  const auto observations = std::make_unique<shmem::Observations>();
  const auto publish = [&](int node, std::int8_t in_recovery) {
    shmem::Observation seen;
    seen.port = 5432 + node;
    seen.in_recovery = in_recovery;
    observations->publish(node, seen);
  };
  EXPECT_TRUE(writable_others(*observations, 0, shmem::kMaxNodes).empty());
  publish(0, 0);
  publish(1, 1);
  publish(2, -1);
  publish(4, 0);
  EXPECT_EQ(writable_others(*observations, 1, shmem::kMaxNodes).size(), 2U);
  EXPECT_EQ(writable_others(*observations, 1, 4).size(), 1U);
  const std::vector<shmem::Observation> others = writable_others(*observations, 0, 5);
  ASSERT_EQ(others.size(), 1U);
  EXPECT_EQ(others.front().port, 5436);
}

} // namespace
} // namespace weir::health

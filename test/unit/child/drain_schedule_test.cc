#include "child/runtime/drain_schedule.h"

#include <gtest/gtest.h>

namespace weir::child {
namespace {

TEST(DrainSchedule, IdleClientsGoFirstAndAllAreSpread) {
  config::Config config;
  config.shutdown_drain_time = 30;
  const auto state = std::make_unique<shmem::PoolerState>();
  const auto due = [&](int second, bool is_idle) {
    const DrainSchedule schedule(config, *state, Monotonic(std::chrono::seconds(second)));
    int count = 0;
    for (std::uint64_t serial = 1; serial <= 100; ++serial)
      count += schedule.is_due(serial, is_idle) ? 1 : 0;
    return count;
  };
  EXPECT_EQ(due(60, true), 0);
  state->shutdown = shmem::PoolerAction::WaitForClients;
  for (const auto& [second, idle, busy] :
       {std::tuple{9, 0, 0}, {12, 20, 0}, {20, 100, 0}, {25, 100, 50}}) {
    EXPECT_NEAR(due(second, true), idle, 2) << second;
    EXPECT_NEAR(due(second, false), busy, 2) << second;
  }
  EXPECT_EQ(due(30, false), 100);
  config.shutdown_drain_time = 0;
  EXPECT_EQ(due(60, true), 0);
}

} // namespace
} // namespace weir::child

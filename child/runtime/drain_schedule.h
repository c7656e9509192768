// When a stopping pgweir disconnects a client, with shutdown_drain_time. Pure.
//
// In the first third of that time, short-lived clients leave by themselves. The second third closes
// idle clients, which costs no request if their pool validates them. The last third closes the
// rest. Within a third, the clients are spread evenly, so they do not all log in elsewhere at once.
#pragma once

#include <cstdint>

#include "common/base/clock.h"
#include "common/config/config.h"
#include "common/shmem/pooler_state.h"

namespace weir::child {

class DrainSchedule {
public:
  // HikariCP validates a connection that has been idle for 0.5 s, and pgx after 1 s.
  static constexpr Milliseconds kIdle{1000};

  DrainSchedule(const config::Config& config, const shmem::PoolerState& state, Monotonic now) {
    if (state.shutdown != shmem::PoolerAction::WaitForClients || config.shutdown_drain_time == 0)
      return;
    const auto elapsed_us = static_cast<double>(monotonic_microseconds(now) - state.shutdown_at);
    thirds_ = 3 * elapsed_us / 1e6 / static_cast<double>(config.shutdown_drain_time);
  }

  bool closes_clients() const { return thirds_ >= 1; }
  // Whether the client with this serial number is closed, once it is between transactions.
  bool is_due(std::uint64_t serial, bool is_idle) const {
    constexpr std::uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;
    const double turn = static_cast<double>(serial * kGoldenRatio) * 0x1p-64;
    return thirds_ >= (is_idle ? 1 : 2) + turn;
  }

private:
  double thirds_ = 0;
};

} // namespace weir::child

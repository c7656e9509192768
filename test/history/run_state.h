// What the threads of a history run share.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <random>
#include <shared_mutex>
#include <string>
#include <thread>
#include <vector>

#include "test/history/history.h"

namespace weir::test::history {

inline constexpr int kKeys = 4;

// Makes the same choices for a seed with every standard library.
class Random {
public:
  Random(unsigned seed, unsigned stream) : engine_(seed * 1000 + stream) {}
  int below(int limit) { return static_cast<int>(engine_() % static_cast<unsigned>(limit)); }
  bool one_in(int n) { return below(n) == 0; }
  template <class Range> const auto& pick(const Range& range) {
    return range[engine_() % std::size(range)];
  }
  // Sleeps for a random time with this mean.
  void pause(std::chrono::microseconds mean) {
    std::this_thread::sleep_for(mean * below(200) / 100);
  }

private:
  std::mt19937 engine_;
};

struct RunState {
  Micros now() const {
    return (std::chrono::steady_clock::now() - start) / std::chrono::microseconds(1);
  }

  // Constant while clients run.
  std::chrono::steady_clock::time_point start = std::chrono::steady_clock::now();
  std::chrono::microseconds pause{}; // a reader's mean time between operations
  bool writes_in_bursts = false;
  std::vector<std::string> proxies; // conninfo
  std::vector<std::string> nodes;   // conninfo

  // Written by the thread that injects faults.
  std::atomic<bool> stopping = false;
  std::atomic<int> primary = 0;
  std::atomic<int> epoch = 0; // odd while the primary is being replaced

  // Written by the clients.
  std::atomic<int> connections = 0;
  std::atomic<int> proxied_reads = 0;
  std::atomic<int> last_written_key = 0;
  std::array<std::atomic<int>, kKeys> locked_value{}; // whose write holds the key's advisory lock

  // Shared by the holders of session-level advisory locks, and exclusive during a switchover. Such
  // a lock cancels a switchover if another client waits for it: see doc/operations.md.
  std::shared_mutex session_locks;
};

} // namespace weir::test::history

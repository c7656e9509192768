// How loaded a node is, judged by the time that reads take there. That includes the wait for a
// connection, and the load from other proxies and jobs. Pure. Times are in microseconds.
#pragma once

#include <array>
#include <cstdint>

namespace weir::lb {

// The best recent time of each statement on any node. When two statements collide in the table, one
// of them is not measured for a moment.
class UsualTimes {
public:
  // 0 if it is unknown.
  std::int64_t find(std::uint64_t statement, std::int64_t now) const;
  // Returns what find() returned before.
  std::int64_t add(std::uint64_t statement, std::int64_t time, std::int64_t now);

private:
  struct Slot {
    std::uint64_t statement = 0;
    std::int64_t time = 0;
    std::int64_t measured_at = 0;
  };
  std::array<Slot, 2048> slots_{};
};

class NodeLoad {
public:
  static constexpr double kLeastFactor = 0.05;
  static constexpr double kSlowFactor = 0.25; // at or below it, leaving is worth a new connection

  // A statement of any kind starts to wait or run there. Returns how many do so now.
  int on_start() { return ++running_; }
  void on_end() { --running_; }
  // In addition for a read. `concurrency` is the result of its on_start().
  void on_read_start(std::int64_t now) {
    tried_at_ = now;
    if (++unanswered_ == kStallReads) stalled_at_ = now;
  }
  void on_read_end(std::int64_t time, std::int64_t usual_time, int concurrency, std::int64_t now);
  // The node has restarted, so its caches are cold.
  void start_slowly();

  // A node that cannot take its turns, because it lags or is excluded, looks idle. The others must
  // not count as slow beside it.
  void on_turn() { ++unmeasured_turns_; }
  bool is_comparable() const { return unmeasured_turns_ < kMostUnmeasuredTurns; }

  bool is_measured() const { return measured_at_ != 0; }
  // The time that a read would take now, as a multiple of its usual time. At least 1.
  double slowdown() const;
  // That time, plus the delay that the read would cause to the other statements there.
  std::int64_t cost(std::int64_t usual_time, std::int64_t now) const;

  // Compares the node with the fastest one. `elapsed` is the time since the last call.
  void update_factor(double best_slowdown, double tolerated_ratio, std::int64_t elapsed,
                     std::int64_t now);
  // The part of its weight that the node gets: 1 unless it is a clear outlier, or recently was. A
  // node at kLeastFactor also has 0 for a while after each read, or it would hold most clients.
  double factor(std::int64_t now) const { return now - tried_at_ < rest_ ? 0 : factor_; }
  // It is no outlier, but has not yet got its whole weight back.
  bool is_recovering() const { return factor_ < 1 && factor_ == ceiling_; }

private:
  static constexpr std::int64_t kMostUnmeasuredTurns = 32;
  static constexpr std::int64_t kStallReads = 3; // fewer could all be long by themselves

  bool has_stalled(std::int64_t now) const;

  int running_ = 0;
  std::int64_t unmeasured_turns_ = 0;
  // Moving averages. That of the logarithm is not upset by a single slow read.
  double log_slowdown_ = 0;
  double concurrency_ = 1;
  double usual_time_ = 0;
  std::int64_t measured_at_ = 0;
  std::int64_t tried_at_ = 0;
  std::int64_t unanswered_ = 0; // reads that have started since one last ended
  std::int64_t stalled_at_ = 0;
  double factor_ = 1;
  double ceiling_ = 1; // of factor_; it rises slowly
  std::int64_t rest_ = 0;
};

} // namespace weir::lb

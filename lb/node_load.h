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

  // A statement of any kind starts to wait or run there. Returns how many do so in all children.
  int on_start() {
    write_part_ += (1 - write_part_) / kWriteSpan;
    return ++running_ + running_elsewhere_;
  }
  void on_end() { --running_; }
  int running() const { return running_; } // in this child
  void set_running_elsewhere(int count) { running_elsewhere_ = count; }
  // In addition for a read. `concurrency` is the result of its on_start().
  void on_read_start(std::int64_t now) {
    write_part_ -= 1 / kWriteSpan;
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
  // That time, plus the delay that it would cause to the others there.
  std::int64_t cost(std::int64_t usual_time, std::int64_t now) const;

  // Below 1 if its reads take several times as long as the other node's would at the same
  // concurrency. A queue, such as a larger weight produces, does not make a node slower.
  double factor_beside(const NodeLoad& other) const;
  // `target` is the least factor_beside(), and `elapsed` the time since the last call.
  void update_factor(double target, std::int64_t elapsed, std::int64_t now);
  // For the primary, after update_factor(). Writes can run nowhere else, so while it has many, it
  // gives up reads as soon as they take longer than on the best node, whatever the load there is.
  void make_room_for_writes(double best_slowdown);
  // The part of its weight that the node gets: 1 unless it is slow, or recently was. A
  // node at kLeastFactor also has 0 for a while after each read, or it would hold most clients.
  double factor(std::int64_t now) const { return now - tried_at_ < rest_ ? 0 : factor_; }
  // It is not slow, but has not yet got its whole weight back.
  bool is_recovering() const { return factor_ < 1 && factor_ == ceiling_; }

private:
  static constexpr std::int64_t kMostUnmeasuredTurns = 32;
  static constexpr double kWriteSpan = 128;      // statements
  static constexpr std::int64_t kStallReads = 3; // fewer could all be long by themselves

  bool has_stalled(std::int64_t now) const;
  double factor_for(double own, double theirs, double tolerated_ratio) const;

  int running_ = 0;
  int running_elsewhere_ = 0;
  std::int64_t unmeasured_turns_ = 0;
  // Moving averages. That of the logarithm is not upset by a single slow read.
  double log_slowdown_ = 0;
  double concurrency_ = 1;
  double usual_time_ = 0;
  double write_part_ = 0; // of its statements: those that are not measured reads
  std::int64_t measured_at_ = 0;
  std::int64_t tried_at_ = 0;
  std::int64_t unanswered_ = 0; // reads that have started since one last ended
  std::int64_t stalled_at_ = 0;
  double factor_ = 1;
  double ceiling_ = 1; // of factor_; it rises slowly
  std::int64_t rest_ = 0;
};

} // namespace weir::lb

#include "lb/node_load.h"

#include <algorithm>
#include <cmath>

namespace weir::lb {
namespace {

// Added to both sides of a ratio of times, because wake-ups and cold caches vary by this much.
constexpr double kTimeNoise = 100;

} // namespace

// The time doubles with its age, because tables grow and plans change.
std::int64_t UsualTimes::find(std::uint64_t statement, std::int64_t now) const {
  constexpr std::int64_t kDoubling = 30'000'000;
  constexpr std::int64_t kMostDoublings = 10;
  const Slot& slot = slots_[statement % slots_.size()];
  const std::int64_t doublings = (now - slot.measured_at) / kDoubling;
  return slot.statement == statement && doublings <= kMostDoublings ? slot.time << doublings : 0;
}

std::int64_t UsualTimes::add(std::uint64_t statement, std::int64_t time, std::int64_t now) {
  const std::int64_t usual = find(statement, now);
  if (usual == 0 || time <= usual)
    slots_[statement % slots_.size()] = {statement, std::max<std::int64_t>(time, 1), now};
  return usual;
}

void NodeLoad::on_read_end(std::int64_t time, std::int64_t usual_time, int concurrency,
                           std::int64_t now) {
  // The averages cover about this time, and between 4 and 512 reads.
  constexpr double kSpan = 30'000;
  const double by_time = static_cast<double>(now - measured_at_) / kSpan;
  // A node that has turned slow finishes few reads, so each very late one counts more.
  constexpr double kLongRead = 300'000;
  const double by_delay = static_cast<double>(time - usual_time) / kLongRead;
  const double share = std::max(std::clamp(by_time, 1.0 / 512, 0.25), std::min(by_delay, 0.5));
  const double usual = static_cast<double>(std::min(usual_time, time)) + kTimeNoise;
  log_slowdown_ +=
      share * (std::log((static_cast<double>(time) + kTimeNoise) / usual) - log_slowdown_);
  concurrency_ += share * (concurrency - concurrency_);
  usual_time_ += share * (usual - usual_time_);
  measured_at_ = now;
  unmeasured_turns_ = unanswered_ = 0;
}

void NodeLoad::start_slowly() {
  log_slowdown_ = 0;
  measured_at_ = rest_ = 0;
  factor_ = ceiling_ = 2 * kLeastFactor;
}

// Times are known only afterwards. Without the present queue, all clients would go to the same node
// until then, and next to another.
double NodeLoad::slowdown() const {
  const double queue_growth =
      std::clamp((running_ + running_elsewhere_ + 1) / concurrency_, 0.25, 16.0);
  return std::max(std::exp(log_slowdown_) * queue_growth, 1.0);
}

std::int64_t NodeLoad::cost(std::int64_t usual_time, std::int64_t now) const {
  // A primary that has been spared gets a read after this time, to measure it again.
  constexpr std::int64_t kLifetime = 1'000'000;
  constexpr double kMostCost = 1e12;
  const bool is_outdated = now - tried_at_ > kLifetime + rest_;
  const double slower = is_outdated ? 1 : slowdown();
  // On a server that is N times slower, about N statements share each processor.
  const double delayed = std::min<double>(slower, running_ + running_elsewhere_ + 1);
  return std::llround(
      std::min((static_cast<double>(usual_time) + kTimeNoise) * slower * delayed, kMostCost));
}

// A node that answers nothing falls behind its share, and would attract all sessions before its
// first read shows how slow it is.
bool NodeLoad::has_stalled(std::int64_t now) const {
  constexpr double kLeastStall = 30'000;
  constexpr double kTimesPerStall = 10;
  if (!is_measured() || std::min<std::int64_t>(unanswered_, running_) < kStallReads) return false;
  const double answer_interval = usual_time_ * std::exp(log_slowdown_) / running_;
  return static_cast<double>(now - stalled_at_) >
         std::max(kLeastStall, kTimesPerStall * answer_interval);
}

// `own` and `theirs` are slowdowns.
double NodeLoad::factor_for(double own, double theirs, double tolerated_ratio) const {
  constexpr double kToleratedDelay = 3'000; // so that a longer network path does not count
  if (!is_measured()) return 1;
  const double speed =
      std::max(tolerated_ratio * theirs, theirs + kToleratedDelay / usual_time_) / own;
  return std::clamp(speed * speed * speed, kLeastFactor, 1.0);
}

double NodeLoad::factor_beside(const NodeLoad& other) const {
  constexpr double kToleratedRatio = 3;
  // At worst, the other node's time grows in proportion to its concurrency.
  const double theirs =
      std::exp(other.log_slowdown_) * std::max(concurrency_ / other.concurrency_, 1.0);
  return factor_for(std::exp(log_slowdown_), theirs, kToleratedRatio);
}

void NodeLoad::make_room_for_writes(double best_slowdown) {
  constexpr double kManyWrites = 0.1;
  constexpr double kToleratedRatio = 1.25;
  if (write_part_ >= kManyWrites)
    factor_ = std::min(factor_, factor_for(slowdown(), best_slowdown, kToleratedRatio));
}

void NodeLoad::update_factor(double target, std::int64_t elapsed, std::int64_t now) {
  // Up to this ratio the factor recovers at once, or each burst would idle the node.
  constexpr double kQuickRecovery = 4;
  constexpr double kDoublingTime = 1'000'000;
  constexpr double kRestPerRead = 20;
  constexpr double kLongestRest = 3'000'000;

  if (ceiling_ < 1) ceiling_ *= std::exp2(static_cast<double>(elapsed) / kDoublingTime);
  ceiling_ = std::min({ceiling_, kQuickRecovery * target, 1.0});
  factor_ = std::min(target, ceiling_);
  const double read_time = usual_time_ * std::exp(log_slowdown_);
  rest_ =
      target > kLeastFactor ? 0 : std::llround(std::min(kRestPerRead * read_time, kLongestRest));
  if (has_stalled(now)) rest_ = std::llround(kLongestRest);
}

} // namespace weir::lb

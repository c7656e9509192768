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
  // Very slow reads tend to end together, and must each count.
  constexpr double kLongRead = 1'000'000;
  const double share = std::clamp(std::max(static_cast<double>(now - measured_at_) / kSpan,
                                           static_cast<double>(time - usual_time) / kLongRead),
                                  1.0 / 512, 0.25);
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
  const double queue_growth = std::clamp((running_ + 1) / concurrency_, 0.25, 16.0);
  return std::max(std::exp(log_slowdown_) * queue_growth, 1.0);
}

std::int64_t NodeLoad::cost(std::int64_t usual_time, std::int64_t now) const {
  // A primary that has been spared gets a read after this time, to measure it again.
  constexpr std::int64_t kLifetime = 1'000'000;
  constexpr double kMostCost = 1e12;
  const bool is_outdated = now - tried_at_ > kLifetime + rest_;
  const double slower = is_outdated ? 1 : slowdown();
  // On a server that is N times slower, about N statements share each processor.
  const double delayed = std::min<double>(slower, running_ + 1);
  return std::llround(
      std::min((static_cast<double>(usual_time) + kTimeNoise) * slower * delayed, kMostCost));
}

// A node that answers nothing falls behind its share, and would attract all sessions before its
// first read shows how slow it is.
bool NodeLoad::has_stalled(std::int64_t now) const {
  constexpr double kLeastStall = 30'000;
  constexpr double kTimesPerStall = 10;
  if (!is_measured() || std::min<std::int64_t>(unanswered_, running_) < kStallReads) return false;
  return static_cast<double>(now - stalled_at_) >
         std::max(kLeastStall, kTimesPerStall * usual_time_ * std::exp(log_slowdown_));
}

void NodeLoad::update_factor(double best_slowdown, double tolerated_ratio, std::int64_t elapsed,
                             std::int64_t now) {
  // An outlier also exceeds this, so that a longer network path does not count.
  constexpr double kToleratedDelay = 3'000;
  // Up to this ratio the factor recovers at once, or each burst would idle the node.
  constexpr double kQuickRecovery = 4;
  constexpr double kDoublingTime = 1'000'000;
  constexpr double kRestPerRead = 20;
  constexpr double kLongestRest = 3'000'000;

  const auto factor_for = [&](double slower) {
    if (!is_measured()) return 1.0;
    const double tolerated =
        std::max(tolerated_ratio * best_slowdown, best_slowdown + kToleratedDelay / usual_time_);
    const double speed = tolerated / slower;
    return std::clamp(speed * speed * speed, kLeastFactor, 1.0);
  };
  const double target = factor_for(slowdown());
  if (ceiling_ < 1) ceiling_ *= std::exp2(static_cast<double>(elapsed) / kDoublingTime);
  // A long queue alone has no lasting effect.
  const double confirmed = std::max(target, factor_for(std::exp(log_slowdown_)));
  ceiling_ = std::min({ceiling_, kQuickRecovery * confirmed, 1.0});
  factor_ = std::min(target, ceiling_);
  rest_ = target > kLeastFactor
              ? 0
              : std::llround(std::min(kRestPerRead * usual_time_ * slowdown(), kLongestRest));
  if (has_stalled(now)) rest_ = std::llround(kLongestRest);
}

} // namespace weir::lb

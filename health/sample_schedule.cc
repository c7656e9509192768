#include "health/sample_schedule.h"

#include <algorithm>

namespace weir::health {
namespace {

constexpr std::int64_t kBusyPeriod = 5'000;
constexpr std::int64_t kUnawaitedPeriod = 50'000;
constexpr std::int64_t kLaggingPeriod = 100'000;
constexpr std::int64_t kShortestGap = 200;
constexpr std::int64_t kLagPerPoll = 8; // the longer a standby lags, the less a delay matters

} // namespace

std::int64_t sample_period(std::int64_t missed_at, std::int64_t now) {
  return now - missed_at < kIdleSamplePeriod ? kBusyPeriod : kUnawaitedPeriod;
}

std::int64_t primary_due(const SampleDemand& demand, std::int64_t sent_at, std::uint32_t reads) {
  std::int64_t due = sent_at + kIdleSamplePeriod;
  for (const std::int64_t request : {demand.write, demand.read}) {
    if (request >= sent_at) due = std::min(due, std::max(sent_at + demand.period, request + 1));
  }
  if (demand.barrier < sent_at) return due;
  const std::int64_t gap = std::clamp(demand.replay_delay / kLagPerPoll, kShortestGap, kBusyPeriod);
  return std::min(due, reads > 1 || gap > kShortestGap ? sent_at + gap : sent_at);
}

std::int64_t standby_due(const SampleDemand& demand, const StandbyProgress& standby,
                         std::int64_t sampled_at) {
  const bool lacks_write =
      standby.write_horizon <= demand.write && standby.write_horizon < sampled_at;
  if (standby.lacks_since == 0 && !lacks_write) return standby.sent_at + kIdleSamplePeriod;
  const std::int64_t since = standby.lacks_since != 0 ? standby.lacks_since : sampled_at;
  const bool read_waits = standby.flush_horizon <= demand.barrier ||
                          (lacks_write && standby.sent_at - demand.barrier < 2 * kBusyPeriod);
  // The first query after a new position follows it at once.
  const bool is_first = standby.sent_at <= (read_waits ? since : sampled_at);
  const std::int64_t shortest = read_waits ? kShortestGap : demand.period;
  if (is_first) return standby.sent_at + kShortestGap;
  return standby.sent_at +
         std::clamp((standby.sent_at - since) / kLagPerPoll, shortest, kLaggingPeriod);
}

std::int64_t standby_due_in_outage(const SampleDemand& demand, std::int64_t sent_at) {
  constexpr std::int64_t kAwaitedPeriod = 1'000;
  return sent_at + (demand.barrier >= sent_at ? kAwaitedPeriod : kLaggingPeriod);
}

} // namespace weir::health

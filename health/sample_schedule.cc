#include "health/sample_schedule.h"

#include <algorithm>

namespace weir::health {
namespace {

constexpr std::int64_t kBusyPeriod = 5'000;
constexpr std::int64_t kUnawaitedPeriod = 50'000;
constexpr std::int64_t kLaggingPeriod = 100'000;
constexpr std::int64_t kShortestGap = 200;
constexpr std::int64_t kGapPerRead = 500;
constexpr std::int64_t kLagPerPoll = 8; // the longer a standby lags, the less a delay matters
constexpr std::int64_t kDelayPerSample = 3;

} // namespace

std::int64_t sample_period(std::int64_t missed_at, std::int64_t now) {
  return now - missed_at < kIdleSamplePeriod ? kBusyPeriod : kUnawaitedPeriod;
}

std::int64_t primary_due(const SampleDemand& demand, std::int64_t sent_at, std::uint32_t reads) {
  std::int64_t due = sent_at + kIdleSamplePeriod;
  const std::int64_t period =
      std::max(demand.period, std::min(demand.replay_delay / 2, kUnawaitedPeriod));
  for (const std::int64_t request : {demand.write, demand.read}) {
    if (request >= sent_at) due = std::min(due, std::max(sent_at + period, request + 1));
  }
  if (demand.barrier < sent_at) return due;
  // A few reads would each wait for the whole gap, although most then run on the primary.
  const std::int64_t longest_gap =
      std::clamp(demand.replay_delay / kDelayPerSample, kShortestGap, 2 * kBusyPeriod);
  const std::int64_t further_reads = std::max<std::int64_t>(reads, 1) - 1;
  return std::min(due, sent_at + std::min(longest_gap, further_reads * kGapPerRead));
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
  const std::int64_t gap =
      is_first ? kShortestGap
               : std::clamp((standby.sent_at - since) / kLagPerPoll, shortest, kLaggingPeriod);
  // Before its usual delay is over, a query can only show that the delay has become shorter.
  const std::int64_t promising_at =
      std::min(since + standby.delay + standby.delay / kLagPerPoll,
               standby.sent_at + std::min(standby.delay * 2 / 3, kLaggingPeriod));
  return std::max(standby.sent_at + gap, promising_at);
}

std::int64_t standby_due_in_outage(const SampleDemand& demand, std::int64_t sent_at) {
  constexpr std::int64_t kAwaitedPeriod = 1'000;
  return sent_at + (demand.barrier >= sent_at ? kAwaitedPeriod : kLaggingPeriod);
}

} // namespace weir::health

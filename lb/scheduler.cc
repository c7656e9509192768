#include "lb/scheduler.h"

#include <algorithm>

namespace weir::lb {
namespace {

// A read waits this long even if all nodes are idle: to keep the weights, to spare the primary, and
// to spare a primary of weight 0.
constexpr std::int64_t kStandbyGrace = 1'000;
constexpr std::int64_t kPrimaryGrace = 2'000;
constexpr std::int64_t kUnweightedPrimaryGrace = 3'000;
constexpr std::int64_t kLongestWait = 2'000'000;
constexpr std::int64_t kMostPatience = 500'000;
// A wait ends after this multiple of what it was worth, whatever the estimate still says.
constexpr std::int64_t kOverrun = 32;

bool is_ready(const StandbyOption& standby) {
  return standby.lack == Lack::Nothing;
}

// The meaning of causal_reads_timeout, for a read that no standby can serve now.
bool waits_by_timeout(const ReadRequest& read, const PrimaryOption& primary,
                      const StandbyOption& standby) {
  constexpr std::int64_t kStrictTimeout = 50'000;
  // A standby that has passed the barrier lacks only unflushed WAL, which can take much longer.
  constexpr std::int64_t kUnflushedTimeout = 10'000;
  // A client that only reads has no use for a move to a standby that has stalled.
  if (standby.lack == Lack::EarlierRead && primary.has_weight && standby.wait >= read.timeout)
    return false;
  if (read.timeout != 0 || !read.strict) return read.waited < read.timeout;
  return std::max(read.waited, standby.wait) <
         (standby.lack == Lack::Barrier ? kStrictTimeout : kUnflushedTimeout);
}

bool may_wait_by_cost(const ReadRequest& read, const StandbyOption& standby) {
  const bool timeout_decides = read.timeout >= 0 && standby.lack != Lack::EarlierRead;
  return !timeout_decides && read.waited + standby.wait < kLongestWait;
}

std::int64_t total_cost(const ReadRequest& read, const StandbyOption& standby) {
  std::int64_t cost = standby.cost;
  if (!is_ready(standby)) cost += std::max(standby.wait, read.waited / kOverrun);
  if (standby.node == read.assigned) return cost;
  const bool postpones_move = standby.node == read.previous;
  return cost + kStandbyGrace + (postpones_move ? std::min(read.patience, kMostPatience) : 0);
}

std::int64_t total_cost(const ReadRequest& read, const PrimaryOption& primary) {
  if (primary.node == read.assigned) return primary.cost + primary.return_wait;
  // A long statement hardly notices a wait, and burdens the primary most.
  const std::int64_t grace =
      (primary.has_weight ? kPrimaryGrace : kUnweightedPrimaryGrace) + read.usual_time;
  // A transaction cannot move back, so one unlucky estimate must not move it.
  const std::int64_t margin = read.in_transaction ? 2 : 1;
  return margin * primary.cost + grace + std::min(read.patience, kMostPatience);
}

// Only a standby's lag can move its reads to the primary. Its load lowers its weight instead.
bool beats_primary(const ReadRequest& read, StandbyOption standby, const PrimaryOption& primary) {
  // A busy standby also answers its samples late, which must not pass for lag here.
  if (!primary.has_weight) standby.wait -= std::min(standby.wait, standby.cost);
  standby.cost = 0;
  return total_cost(read, standby) <= total_cost(read, primary);
}

} // namespace

Placement place_read(const ReadRequest& read, const PrimaryOption& primary,
                     std::span<const StandbyOption> standbys) {
  const auto cheapest = [&](auto qualifies) {
    const StandbyOption* best = nullptr;
    for (const StandbyOption& one : standbys) {
      if (qualifies(one) && (best == nullptr || total_cost(read, one) < total_cost(read, *best)))
        best = &one;
    }
    return best;
  };
  const StandbyOption* ready = cheapest(is_ready);
  if (read.assigned == primary.node)
    return {ready != nullptr && total_cost(read, *ready) < total_cost(read, primary)
                ? ready->node
                : primary.node};
  const StandbyOption* late =
      cheapest([&](auto& one) { return !is_ready(one) && may_wait_by_cost(read, one); });
  if (ready != nullptr) {
    const bool waits = late != nullptr && total_cost(read, *late) <= total_cost(read, *ready);
    return waits ? Placement{ready->node, late->node, late->wait} : Placement{ready->node};
  }
  if (late != nullptr && beats_primary(read, *late, primary))
    return {primary.node, late->node, late->wait};
  const StandbyOption* required = cheapest(
      [&](auto& one) { return primary.is_silent || waits_by_timeout(read, primary, one); });
  return {primary.node, required != nullptr ? required->node : -1};
}

std::int64_t expected_wait(const shmem::Replay& standby, Lack lack, const Visibility& wanted,
                           std::int64_t now_us) {
  if (standby.flushes.lag_us == shmem::ReplayPace::kUnknownLag) return kEndlessWait;
  const auto wait_for = [now_us](std::int64_t time_us, const shmem::ReplayPace& pace) {
    // A standby that is late is expected to stay late for as long again.
    const std::int64_t overdue = std::max<std::int64_t>(pace.lag_us - pace.delay_us, 0);
    const std::int64_t sampling = pace.delay_us / 4; // the longer the delay, the rarer the samples
    return std::max<std::int64_t>(time_us + pace.delay_us - now_us, 0) + overdue + sampling;
  };
  const bool lacks_write = lack == Lack::Write || standby.write_horizon_us < wanted.written_at_us;
  const std::int64_t for_write = lacks_write ? wait_for(wanted.written_at_us, standby.writes) : 0;
  // Unless the primary has written since its last sample, the next sample is all that is missing.
  const std::int64_t flushed_at_us = std::max(wanted.barrier_us, wanted.read_at_us);
  if (flushed_at_us == 0 || standby.flushes.lag_us == 0) return for_write;
  return std::max(for_write, wait_for(flushed_at_us, standby.flushes));
}

// The first sample needs a login, and a read on the primary would be no faster than a slow sample.
std::int64_t wait_for_sample(std::int64_t unanswered) {
  constexpr std::int64_t kStalled = 100'000;
  return unanswered >= kStalled ? unanswered : 0;
}

std::int64_t added_patience(const Detour& detour) {
  // On idle nodes, a session spends at most this fraction of its time waiting to move.
  const std::int64_t time_per_wait = detour.has_weight ? 40 : 20;
  constexpr std::int64_t kLeastTime = 200;
  // The costs of equally loaded nodes can differ by this factor.
  constexpr std::int64_t kCostNoise = 3;
  return std::max(detour.usual_time + detour.pause, kLeastTime) / time_per_wait +
         std::max<std::int64_t>(detour.cost - kCostNoise * detour.assigned_cost, 0);
}

std::int64_t read_work(std::int64_t usual_time, std::int64_t round_trip) {
  constexpr std::int64_t kLeastWork = 150;
  return std::max(usual_time - round_trip, kLeastWork);
}

bool costs_less_than_move(std::int64_t work) {
  constexpr std::int64_t kMove = 500; // a second BEGIN, a ROLLBACK and a second connection
  return work < kMove;
}

} // namespace weir::lb

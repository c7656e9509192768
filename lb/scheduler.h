// Where a read runs when its node has not replayed what it must see, and whether it waits (rule
// 44). Consistency gives each standby a wait, and load gives each node a cost. The read takes the
// lowest sum, so an idle primary answers at once and a busy one is spared. ClusterLoad assigns the
// node and supplies the costs. Pure. Durations are in microseconds.
#pragma once

#include <cstdint>
#include <span>

#include "lb/visibility.h"

namespace weir::lb {

// The wait for a standby that is not known to make progress.
inline constexpr std::int64_t kEndlessWait = INT64_MAX / 4;

struct StandbyOption {
  int node = -1;
  Lack lack = Lack::Nothing;
  std::int64_t wait = 0; // expected_wait(), if it lacks anything
  std::int64_t cost = 0; // NodeLoad::cost()
};

struct PrimaryOption {
  int node = -1; // -1 if there is none
  std::int64_t cost = 0;
  bool has_weight = true;
  bool is_silent = false; // a read would hang there
  // After a read on the primary, its session needs this long to return to a standby.
  std::int64_t return_wait = 0;
};

struct ReadRequest {
  int assigned = -1; // by the weights, a redirect, a hint or the open transaction
  int previous = -1; // the node of the session's previous read
  std::int64_t usual_time = 0;
  std::int64_t waited = 0;
  // The sum of added_patience() since the session last moved. 0 if its next read would have to wait
  // again, because a wait then buys only one read.
  std::int64_t patience = 0;
  std::int64_t timeout = -1; // causal_reads_timeout; if it is not negative, it replaces the costs
  bool strict = false;
  bool in_transaction = false; // that is open on the assigned node, and would have to move
};

struct Placement {
  int node = -1;         // the best node that can serve the read now
  int awaited = -1;      // the standby that the read should wait for instead, if any
  std::int64_t wait = 0; // expected; decide again before it is over

  bool waits() const { return awaited >= 0; }
};

// `standbys` are all that the read may use.
Placement place_read(const ReadRequest& read, const PrimaryOption& primary,
                     std::span<const StandbyOption> standbys);

// The time until a standby that lacks something of `wanted` will have it.
std::int64_t expected_wait(const shmem::Replay& standby, Lack lack, const Visibility& wanted,
                           std::int64_t now_us);

// The time until the primary answers a sample that has been awaited for `unanswered`.
std::int64_t wait_for_sample(std::int64_t unanswered);

// A read that ran on another node than its session's, to avoid a wait.
struct Detour {
  std::int64_t usual_time = 0;
  std::int64_t cost = 0;
  std::int64_t assigned_cost = 0;
  std::int64_t pause =
      0; // since the previous read, if nothing but that read keeps the session there
  bool has_weight = true;
};

// A client that reads more often than the standbys lag can change its node only by waiting. It
// waits once its detours have cost as much as the wait will.
std::int64_t added_patience(const Detour& detour);

// A transaction that will write starts on the primary only if the read_work() before its first
// write costs less than a move from a standby would.
std::int64_t read_work(std::int64_t usual_time, std::int64_t round_trip);
bool costs_less_than_move(std::int64_t work);

} // namespace weir::lb

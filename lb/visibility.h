// What a read must see, what a standby lacks of that, and whether the read waits for it (rules 38
// and 39). Pure. Times are as in common/shmem/wal_positions.h.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/shmem/wal_positions.h"

namespace weir::lb {

// A member that is 0 requires nothing.
struct Visibility {
  std::int64_t written_at_us = 0; // all writes that had completed by then
  std::uint64_t lsn = 0;          // all WAL up to here
  std::int64_t barrier_us = 0;    // all commits that were flushed by then
  // Whatever the session's previous read can have seen, which ended at this time.
  std::int64_t read_at_us = 0;
  int read_node = -1; // that served that read and still has its state; -1 if there is none

  bool needs_commits() const { return written_at_us != 0 || lsn != 0 || barrier_us != 0; }
  bool none() const { return !needs_commits() && read_at_us == 0; }
  // Both must be of the same session.
  void add(const Visibility& other) {
    written_at_us = std::max(written_at_us, other.written_at_us);
    lsn = std::max(lsn, other.lsn);
    barrier_us = std::max(barrier_us, other.barrier_us);
    if (other.read_at_us == 0) return;
    read_at_us = other.read_at_us;
    read_node = other.read_node;
  }
};

// If a standby lacks several, the first of them counts.
enum class Lack : std::uint8_t { Barrier, Write, EarlierRead, Nothing };

enum class PrimaryOutage : std::uint8_t {
  None,
  Recent,
  PastTimeout, // it has lasted for causal_reads_outage_timeout
};

inline Lack lack_of(const shmem::Replay& standby, int node, const Visibility& wanted,
                    PrimaryOutage outage, std::int64_t now) {
  const bool sampled = standby.expires_at > now;
  const bool has_lsn = wanted.lsn == 0 || (sampled && standby.lsn >= wanted.lsn);
  if (outage == PrimaryOutage::PastTimeout && sampled && standby.most_advanced)
    return has_lsn ? Lack::Nothing : Lack::Write;
  const auto has_flushed = [&](std::int64_t time_us) {
    return time_us == 0 || (sampled && standby.flush_horizon_us > time_us);
  };
  if (!has_flushed(wanted.barrier_us)) return Lack::Barrier;
  const bool has_write =
      wanted.written_at_us == 0 || (sampled && standby.write_horizon_us > wanted.written_at_us);
  if (!has_write || !has_lsn) return Lack::Write;
  if (node == wanted.read_node || has_flushed(wanted.read_at_us)) return Lack::Nothing;
  // No sample can follow the last reads on a primary that has failed. A failover would continue
  // from this standby's state, so clients that only read need not wait for it.
  const bool has_all_that_is_left =
      outage != PrimaryOutage::None && sampled && standby.complete_at_us > wanted.read_at_us;
  return has_all_that_is_left ? Lack::Nothing : Lack::EarlierRead;
}

// A read and one standby that could serve it. Durations are in microseconds.
struct ReplayWait {
  Lack lack = Lack::Nothing;
  bool strict = false;
  bool falls_back = false;     // otherwise another standby serves the read
  std::int64_t timeout = 0;    // causal_reads_timeout
  std::int64_t waited = 0;     // by this read
  std::int64_t lag = 0;        // of the standby
  std::int64_t unanswered = 0; // the age of the oldest request for a sample
  std::int64_t stayed = 0;     // of the session on the node of its previous read
  bool primary_is_silent = false;
};

// False if the read should run elsewhere now. Unless the user has set a timeout, a read does not
// wait for a standby that is known to need longer than the read would wait.
bool should_wait(const ReplayWait& wait);

// Whether a session that draws a node for each statement does so now. A change of node makes it
// wait for about `lag`, so it stays for longer the more the standbys lag.
bool may_draw_again(std::int64_t lag, std::int64_t stayed);

} // namespace weir::lb

// What a read must see, and what a standby lacks of that (rules 38 and 39). Pure. Times are as in
// common/shmem/views/wal_positions.h.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/shmem/views/wal_positions.h"

namespace weir::lb {

// A member that is 0 requires nothing.
struct Visibility {
  std::int64_t written_at_us = 0; // all writes that had completed by then
  std::uint64_t lsn = 0;          // all WAL up to here
  std::int64_t barrier_us = 0;    // all commits that were visible or flushed by then
  // Whatever the session's previous read can have seen, which ended at this time.
  std::int64_t read_at_us = 0;
  int read_node = -1; // that served that read and still has its state; -1 if there is none
  bool written_by_others = false; // the last of the writes is not the session's own
  ServerId read_server = 0;       // the server of read_node that the previous read used

  bool needs_commits() const { return written_at_us != 0 || lsn != 0 || barrier_us != 0; }
  bool none() const { return !needs_commits() && read_at_us == 0; }
  // A sample of the primary must follow this time.
  std::int64_t latest_us() const { return std::max({written_at_us, barrier_us, read_at_us}); }
  // Without the previous read, if `node` served it.
  Visibility on(int node) const {
    Visibility rest = *this;
    if (node == read_node) rest.read_at_us = 0;
    return rest;
  }
  // Both must be of the same session.
  void add(const Visibility& other) {
    if (other.written_at_us > written_at_us) written_by_others = other.written_by_others;
    written_at_us = std::max(written_at_us, other.written_at_us);
    lsn = std::max(lsn, other.lsn);
    barrier_us = std::max(barrier_us, other.barrier_us);
    if (other.read_at_us == 0) return;
    read_at_us = other.read_at_us;
    read_node = other.read_node;
    read_server = other.read_server;
  }
};

// If a standby lacks several, the first of them counts.
enum class Lack : std::uint8_t { Barrier, Write, EarlierRead, Nothing };

// What a standby lacks if it has nothing.
inline Lack first_need(const Visibility& wanted) {
  if (wanted.barrier_us != 0) return Lack::Barrier;
  return wanted.needs_commits() ? Lack::Write : Lack::EarlierRead;
}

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

} // namespace weir::lb

// The read barrier's view of the primary (rule 39): which WAL a standby must have replayed to have
// every commit that was visible or flushed when a sample was sent. Pure. Times are in microseconds.
//
// The flush position lacks the commits of sessions with synchronous_commit = off, and any session
// can set that. The insert position includes the WAL of open transactions, which may stay unflushed
// for seconds. So the insert position counts only as of the last change of the snapshot, and a
// standby that has seen all transactions of the snapshot end does without it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/wal_history.h"
#include "common/shmem/views/primary_samples.h"

namespace weir::shmem {

struct PrimarySample {
  std::int64_t sent_at_us = 0;
  std::uint64_t inserted = 0; // the end of the last inserted record
  std::uint64_t flushed = 0;
  std::string_view snapshot; // as xmin:xmax:xip, taken before the positions were read
  std::uint32_t timeline = 0;
  std::uint64_t page_size = 0;
  bool read_only = false; // by default_transaction_read_only
};

struct ReplaySample {
  std::int64_t sent_at_us = 0;
  std::uint64_t replayed = 0;
  std::uint64_t received = 0;
  std::uint64_t xmin = 0; // every transaction before this one has ended there
  std::uint32_t timeline = 0;
};

class CommitFinder {
public:
  // Samples must come in the order of their times.
  PrimaryPosition position_of(const PrimarySample& sample);

private:
  std::string snapshot_;
  std::uint64_t snapshot_inserted_ = 0; // at the first sample that had this snapshot
  std::uint32_t timeline_ = 0;
};

class FlushHistory {
public:
  void add(const PrimaryPosition& position);
  // A position that is known in another way to include the acknowledged commits.
  void add(const WalSample& sample);

  // The standby has every commit from before this time; 0 if none is known.
  std::int64_t horizon_us(const ReplaySample& standby) const;
  // Since when the standby has lacked a sampled position; 0 if it lacks none.
  std::int64_t lacks_since_us(const ReplaySample& standby) const;
  WalSample latest() const { return history_.latest(); }
  // No standby may be able to reach the latest position until the primary flushes more.
  bool may_be_unreachable() const { return latest_.committed > latest_.flushed; }

private:
  bool has_all_transactions(const ReplaySample& standby) const;

  WalHistory history_;
  PrimaryPosition latest_; // all zeros if the latest position did not come from the primary
};

} // namespace weir::shmem

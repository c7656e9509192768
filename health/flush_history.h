// The read barrier's view of the primary (rule 39): which WAL a standby must have replayed to have
// every commit that was flushed when a sample was sent. Pure. Times are in microseconds.
//
// That is normally the flush position. But the WAL writer flushes the WAL of open transactions in
// whole pages, and a standby cannot replay up to the middle of a record. At a page boundary,
// transaction snapshots therefore show whether less WAL is enough.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/wal_history.h"

namespace weir::health {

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

class FlushHistory {
public:
  void add(const PrimarySample& sample);
  // A position that is known in another way to include the acknowledged commits.
  void add(const WalSample& sample);

  // The standby has every commit that was flushed before this time; 0 if none is known.
  std::int64_t horizon_us(const ReplaySample& standby) const;
  // Since when the standby has lacked a sampled position; 0 if it lacks none.
  std::int64_t lacks_since_us(const ReplaySample& standby) const;
  WalSample latest() const { return history_.latest(); }
  // The latest position may be in the middle of a record, until the primary flushes more.
  bool may_be_unreachable() const { return xmax_ != 0 && latest().lsn < snapshot_inserted_; }

private:
  bool has_all_transactions(const ReplaySample& standby) const;

  WalHistory history_;
  std::string snapshot_;
  std::uint64_t snapshot_inserted_ = 0; // at the first sample that had this snapshot
  std::uint64_t xmax_ = 0;              // of the snapshot, if the flush ended at a page boundary
};

} // namespace weir::health

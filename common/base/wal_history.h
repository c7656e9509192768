// The primary's WAL position over time. It translates a standby's replayed LSN into the time before
// which the standby has every write. Pure.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace weir {

struct WalSample {
  std::int64_t sent_at = 0; // when the query was sent
  std::uint64_t lsn = 0;    // the end of the last inserted record
  std::uint32_t timeline = 0;
  std::int64_t first_sent_at = 0; // of the first sample with this position; 0 in add(): `sent_at`
};

// After a record that fills its page, the insert position lies behind the next page's header. A
// standby never reports such a position, so this returns the start of the page instead.
std::uint64_t record_end(std::uint64_t insert_lsn, std::uint64_t page_size);

// From a result of pg_walfile_name(); 0 if it is none.
std::uint32_t timeline_of_wal_file(std::string_view name);

class WalHistory {
public:
  // Samples must come in the order of their times. The position may go back after a failover.
  void add(const WalSample& sample);
  // The time of the latest sample that a standby on `timeline` has replayed; 0 if there is none.
  std::int64_t horizon(std::uint64_t replayed, std::uint32_t timeline) const;
  // When the earliest position that such a standby lacks was first sampled; 0 if it lacks none.
  std::int64_t lacks_since(std::uint64_t replayed, std::uint32_t timeline) const;
  // All zeros before the first one.
  WalSample latest() const { return samples_.empty() ? WalSample{} : samples_.back(); }
  std::size_t size() const { return samples_.size(); }

private:
  std::vector<WalSample>::const_iterator first_missing(std::uint64_t replayed,
                                                       std::uint32_t timeline) const;

  std::vector<WalSample> samples_; // times and positions both increase
};

} // namespace weir

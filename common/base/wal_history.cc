#include "common/base/wal_history.h"

#include <algorithm>
#include <charconv>

namespace weir {

// A page header has at most 40 bytes and a record at least 24. So a record that ends this early
// began on an earlier page, and a standby that has reached the page has replayed it.
std::uint64_t record_end(std::uint64_t insert_lsn, std::uint64_t page_size) {
  constexpr std::uint64_t kLongestHeader = 40;
  const std::uint64_t offset = page_size > 0 ? insert_lsn % page_size : 0;
  return offset <= kLongestHeader ? insert_lsn - offset : insert_lsn;
}

std::uint32_t timeline_of_wal_file(std::string_view name) {
  constexpr std::size_t kDigits = 8;
  std::uint32_t timeline = 0;
  std::from_chars(name.data(), name.data() + std::min(name.size(), kDigits), timeline, 16);
  return timeline;
}

void WalHistory::add(const WalSample& sample) {
  constexpr std::size_t kMaxSamples = 4096;
  const bool is_unchanged = latest().lsn == sample.lsn && latest().timeline == sample.timeline;
  const std::int64_t first_sent_at =
      is_unchanged ? latest().first_sent_at : std::max(sample.sent_at, sample.first_sent_at);
  // Writes beyond the new position did not survive, so no read has to wait for them.
  while (!samples_.empty() && samples_.back().lsn >= sample.lsn) samples_.pop_back();
  if (samples_.size() >= kMaxSamples) {
    // Dropping a sample only makes a horizon earlier, so old ones are thinned out.
    std::size_t index = 0;
    std::erase_if(samples_,
                  [&](const WalSample&) { return ++index % 2 == 0 && index <= kMaxSamples / 2; });
  }
  samples_.push_back(sample);
  samples_.back().first_sent_at = first_sent_at;
}

std::vector<WalSample>::const_iterator WalHistory::first_missing(std::uint64_t replayed,
                                                                 std::uint32_t timeline) const {
  // A standby that is still on an older timeline may have other records at the same positions.
  return std::ranges::partition_point(samples_, [=](const WalSample& sample) {
    return sample.lsn <= replayed && sample.timeline <= timeline;
  });
}

std::int64_t WalHistory::horizon(std::uint64_t replayed, std::uint32_t timeline) const {
  const auto missing = first_missing(replayed, timeline);
  return missing == samples_.begin() ? 0 : std::prev(missing)->sent_at;
}

std::int64_t WalHistory::lacks_since(std::uint64_t replayed, std::uint32_t timeline) const {
  const auto missing = first_missing(replayed, timeline);
  return missing == samples_.end() ? 0 : missing->first_sent_at;
}

} // namespace weir

#include "health/flush_history.h"

#include <algorithm>

#include "common/base/number.h"
#include "common/base/text.h"

namespace weir::health {
namespace {

// 0 if the text is not a snapshot.
std::uint64_t xmax_of(std::string_view snapshot) {
  take_until(snapshot, ':');
  return parse_number<std::uint64_t>(take_until(snapshot, ':')).value_or(0);
}

} // namespace

// Every commit changes the snapshot. While it stays the same, the WAL that was inserted when it
// first appeared has all visible commits.
void FlushHistory::add(const PrimarySample& sample) {
  const bool same_commits =
      !snapshot_.empty() && sample.snapshot == snapshot_ && sample.timeline == latest().timeline;
  if (!same_commits) {
    snapshot_ = sample.snapshot;
    snapshot_inserted_ = sample.inserted;
  }
  const bool at_page_boundary = sample.page_size != 0 && sample.flushed % sample.page_size == 0;
  xmax_ = at_page_boundary ? xmax_of(sample.snapshot) : 0;
  const std::uint64_t needed =
      at_page_boundary ? std::min(sample.flushed, snapshot_inserted_) : sample.flushed;
  history_.add({sample.sent_at_us, needed, sample.timeline});
}

void FlushHistory::add(const WalSample& sample) {
  xmax_ = 0;
  history_.add(sample);
}

bool FlushHistory::has_all_transactions(const ReplaySample& standby) const {
  return xmax_ != 0 && standby.xmin >= xmax_ && standby.timeline == latest().timeline;
}

std::int64_t FlushHistory::horizon_us(const ReplaySample& standby) const {
  return has_all_transactions(standby) ? latest().sent_at
                                       : history_.horizon(standby.replayed, standby.timeline);
}

std::int64_t FlushHistory::lacks_since_us(const ReplaySample& standby) const {
  return has_all_transactions(standby) ? 0
                                       : history_.lacks_since(standby.replayed, standby.timeline);
}

} // namespace weir::health

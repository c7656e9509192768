#include "common/shmem/views/flush_history.h"

#include <algorithm>

#include "common/base/number.h"
#include "common/base/text.h"

namespace weir::shmem {
namespace {

// 0 if the text is not a snapshot.
std::uint64_t xmax_of(std::string_view snapshot) {
  take_until(snapshot, ':');
  return parse_number<std::uint64_t>(take_until(snapshot, ':')).value_or(0);
}

} // namespace

// Every commit changes the snapshot. While it stays the same, the WAL that was inserted when it
// first appeared has all visible commits.
PrimaryPosition CommitFinder::position_of(const PrimarySample& sample) {
  const bool same_commits =
      !snapshot_.empty() && sample.snapshot == snapshot_ && sample.timeline == timeline_;
  if (!same_commits) {
    snapshot_ = sample.snapshot;
    snapshot_inserted_ = sample.inserted;
    timeline_ = sample.timeline;
  }
  // The WAL writer flushes whole pages, and a standby cannot replay up to the middle of a record.
  const bool may_split_record = sample.page_size != 0 && sample.flushed % sample.page_size == 0;
  const std::uint64_t replayable = may_split_record ? 0 : sample.flushed;
  return {.sent_at_us = sample.sent_at_us,
          .inserted = sample.inserted,
          .committed = std::max(snapshot_inserted_, replayable),
          .flushed = sample.flushed,
          .replayable = replayable,
          .xmax = xmax_of(sample.snapshot),
          .timeline = sample.timeline};
}

void FlushHistory::add(const PrimaryPosition& position) {
  latest_ = position;
  history_.add({position.sent_at_us, position.committed, position.timeline});
}

void FlushHistory::add(const WalSample& sample) {
  latest_ = {};
  history_.add(sample);
}

// A flushed commit that the primary still hides is in no snapshot, but a standby can show it.
bool FlushHistory::has_all_transactions(const ReplaySample& standby) const {
  const bool has_visible = latest_.xmax != 0 && standby.xmin >= latest_.xmax;
  return has_visible && standby.replayed >= latest_.replayable &&
         standby.timeline == latest_.timeline;
}

std::int64_t FlushHistory::horizon_us(const ReplaySample& standby) const {
  return has_all_transactions(standby) ? latest().sent_at
                                       : history_.horizon(standby.replayed, standby.timeline);
}

std::int64_t FlushHistory::lacks_since_us(const ReplaySample& standby) const {
  return has_all_transactions(standby) ? 0
                                       : history_.lacks_since(standby.replayed, standby.timeline);
}

} // namespace weir::shmem

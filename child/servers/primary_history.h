// The samples of the primary that this child has seen. They show what a server has that health does
// not sample: one of several behind an address, or any while there is no check user. Times are in
// microseconds.
#pragma once

#include "common/shmem/views/flush_history.h"
#include "common/shmem/views/wal_positions.h"

namespace weir::child {

// What a query on one connection has shown of its server. Replay never goes back while it is open.
struct ProbedReplay {
  std::uint64_t lsn = 0;
  std::uint32_t timeline = 0;
  std::int64_t probed_at_us = 0;
  std::uint64_t xmin = 0; // see shmem::ReplaySample
  std::int64_t next_probe_us = 0;
  std::int64_t lags_until_us = 0;             // the pool prefers other connections until then
  std::int64_t within_threshold_until_us = 0; // delay_threshold or delay_threshold_by_time
};

class PrimaryHistory {
public:
  // Adds the latest sample, if it is new.
  void update(const shmem::PrimarySamples& samples) {
    for (const auto* source : {&samples.by_health, &samples.by_child}) {
      shmem::PrimaryPosition one;
      if (!source->read(one) || one.sent_at_us <= sampled_at_us()) continue;
      inserts_.add({one.sent_at_us, one.inserted, one.timeline});
      if (one.committed != 0) flushes_.add(one);
      latest_ = one;
      least_duration_us_ =
          std::min(one.duration_us, least_duration_us_ + (least_duration_us_ / 16) + 1);
      awaited_since_us_ = 0;
    }
  }
  std::int64_t sampled_at_us() const { return inserts_.latest().sent_at; }
  std::uint32_t timeline() const { return inserts_.latest().timeline; }
  std::uint64_t flushed() const { return latest_.flushed; }
  std::int64_t sample_duration_us() const { return latest_.duration_us; }
  // Of the recent samples, so it leaves out the delays of a busy server.
  std::int64_t least_duration_us() const { return least_duration_us_; }
  // A read needs another sample. Returns for how long reads have done so.
  std::int64_t await(std::int64_t now_us) {
    if (awaited_since_us_ == 0) awaited_since_us_ = now_us;
    return now_us - awaited_since_us_;
  }

  // One query cannot tell a stall from a steady delay, so the result has its lag as both.
  shmem::Replay replay_of(const ProbedReplay& server) const {
    const shmem::ReplaySample sample{
        .replayed = server.lsn, .xmin = server.xmin, .timeline = server.timeline};
    const auto pace = [&](std::int64_t since) {
      const std::int64_t lag =
          since != 0 ? std::max<std::int64_t>(server.probed_at_us - since, 1) : 0;
      return shmem::ReplayPace{lag, lag};
    };
    const bool follows = sampled_at_us() != 0 && server.timeline >= inserts_.latest().timeline;
    return {.write_horizon_us = inserts_.horizon(server.lsn, server.timeline),
            .flush_horizon_us = flushes_.horizon_us(sample),
            .lsn = follows ? server.lsn : 0,
            .expires_at = INT64_MAX,
            .flushes = pace(flushes_.lacks_since_us(sample)),
            .writes = pace(inserts_.lacks_since(server.lsn, server.timeline))};
  }

private:
  WalHistory inserts_;
  shmem::FlushHistory flushes_;
  shmem::PrimaryPosition latest_;
  std::int64_t least_duration_us_ = INT32_MAX;
  std::int64_t awaited_since_us_ = 0;
};

} // namespace weir::child

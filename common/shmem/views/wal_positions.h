// How far the standbys have replayed, for causal reads. Health writes the positions. The children
// read them, and ask for samples.
//
// Children do not know the LSN of a commit, only when they read its completion or when a read
// arrived. So health translates each standby's replayed LSN into times: its horizons. Times are on
// the machine's monotonic clock, in microseconds if the name ends in `_us`, otherwise in
// milliseconds. All zeros is a valid initial state.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstdint>

#include "common/base/atomic_max.h"
#include "common/base/server_identity.h"
#include "common/shmem/published.h"
#include "common/shmem/views/node_view.h"
#include "common/shmem/views/primary_samples.h"

namespace weir::shmem {

// The requests of children for samples, and the children that wait for the answers.
class SampleRequests {
public:
  // When a method returns true, the caller must wake health.

  // Asks for horizons later than the write that completed at `time`. Not urgent.
  bool after_write(std::int64_t time) { return raise_to(write_, time) && ends_sleep(); }
  // The same for a read, after which its session may want to use another node.
  bool after_read(std::int64_t time) { return raise_to(read_, time) && ends_sleep(); }
  // A read has found a standby behind a write.
  bool missed(std::int64_t now) {
    constexpr std::int64_t kResolution = 100;
    return now - missed_at_ >= kResolution && raise_to(missed_at_, now);
  }
  // `reads` reads wait for a sample that is sent after `time_us`.
  bool barrier(std::int64_t time_us, std::uint32_t reads) {
    waiting_reads_ += reads;
    return raise_to(barrier_us_, time_us) && accepts_barrier_ && accepts_barrier_.exchange(false);
  }
  // Health wakes this child once, when it next publishes anything.
  void subscribe(int child) {
    const auto slot = static_cast<std::size_t>(child);
    subscribers_.at(slot / kBits) |= std::uint64_t{1} << (slot % kBits);
  }

  // For health. After setting one of the two flags it must read the requests once more.
  std::int64_t write() const { return write_; }
  std::int64_t read() const { return read_; }
  std::int64_t barrier_us() const { return barrier_us_; }
  std::int64_t missed_at() const { return missed_at_; }
  bool any() const { return write_ != 0 || read_ != 0 || barrier_us_ != 0; }
  std::uint32_t take_waiting_reads() { return waiting_reads_.exchange(0); }
  void set_sleeping(bool sleeping) { sleeping_ = sleeping; }
  void set_accepts_barrier(bool accepts) { accepts_barrier_ = accepts; }
  template <typename Visit> void take_subscribers(int children, Visit visit) {
    for (std::size_t word = 0; word * kBits < static_cast<std::size_t>(children); ++word) {
      if (subscribers_.at(word) == 0) continue;
      for (std::uint64_t bits = subscribers_.at(word).exchange(0); bits != 0; bits &= bits - 1)
        visit(static_cast<int>(word * kBits) + std::countr_zero(bits));
    }
  }

private:
  static constexpr std::size_t kBits = 64;
  static constexpr std::size_t kMaxSlots = 65536;

  bool ends_sleep() { return sleeping_ && sleeping_.exchange(false); }

  std::atomic<std::int64_t> write_{0};
  std::atomic<std::int64_t> read_{0};
  std::atomic<std::int64_t> barrier_us_{0};
  std::atomic<std::int64_t> missed_at_{0};
  std::atomic<std::uint32_t> waiting_reads_{0};
  std::atomic<bool> sleeping_{false};
  std::atomic<bool> accepts_barrier_{false};
  std::array<std::atomic<std::uint64_t>, kMaxSlots / kBits> subscribers_{};
};

// How a standby follows one kind of position of the primary.
struct ReplayPace {
  static constexpr std::int64_t kUnknownLag = INT64_MAX;

  std::int64_t lag_us = 0;   // for how long it has lacked one; 0 if it lacks none that is known
  std::int64_t delay_us = 0; // how long it usually lacks one
};

// What is known of one standby.
struct Replay {
  std::int64_t write_horizon_us = 0; // it has every write that completed before this time
  std::int64_t flush_horizon_us = 0; // it has every commit that was visible or flushed by then
  std::uint64_t lsn = 0;
  std::uint64_t xmin = 0; // see ReplaySample
  std::int64_t expires_at = 0;
  ServerId server = 0;               // that was sampled
  std::int64_t running_since_us = 0; // it has not restarted since then
  ReplayPace flushes{};              // its lag is kUnknownLag if the standby does not answer
  ReplayPace writes{};
  // These two are set only while the primary cannot be sampled. At this time it had all WAL that
  // any standby had received or the primary had reported:
  std::int64_t complete_at_us = 0;
  bool most_advanced = false; // no other standby has replayed more
};

// No transaction has ended on the primary in this time.
struct QuietPeriod {
  std::int64_t since_us = 0;
  std::int64_t until_us = 0;
};

class WalPositions {
public:
  SampleRequests& requests() { return requests_; }
  const SampleRequests& requests() const { return requests_; }
  PrimarySamples& primary_samples() { return primary_samples_; }
  const PrimarySamples& primary_samples() const { return primary_samples_; }

  // One whole sample. If health overwrites it during every try, the result is an expired one.
  Replay standby(int node) const { return standbys_.at(static_cast<std::size_t>(node)).get(); }
  // A position of the primary that includes the writes completed by `written_at`; 0 if none is
  // known yet.
  std::uint64_t primary_lsn_after(std::int64_t written_at) const {
    return primary_sampled_at_ > written_at ? primary_lsn_.load() : 0;
  }
  QuietPeriod quiet_period() const {
    const std::int64_t until_us = quiet_until_us_; // first, so that it gets no older start
    return {quiet_since_us_, until_us};
  }
  // When the latest answered sample was sent.
  std::int64_t sampled_at_us() const { return sampled_at_us_; }
  // Since when the primary has not answered; 0 while it does.
  std::int64_t outage_since_us() const { return outage_since_us_; }
  // There is no login for sampling, or the primary or all standbys reject the query.
  bool unavailable() const { return unavailable_; }
  // The primary leaves a sample unanswered, so it would not answer a read either.
  bool primary_is_silent(std::int64_t now_us) const { return silent_until_us_ > now_us; }
  // The primary is read-only and a standby has been promoted, but the node table lacks that yet.
  bool primary_is_replaced(std::int64_t now_us) const { return replaced_until_us_ > now_us; }
  // Grows whenever health has published something.
  std::uint64_t version() const { return version_; }

  // For health.
  void publish(int node, const Replay& replay) {
    standbys_.at(static_cast<std::size_t>(node)).publish(replay);
  }
  void publish_primary(std::uint64_t lsn, std::int64_t sampled_at) {
    primary_lsn_ = lsn;
    primary_sampled_at_ = sampled_at;
  }
  void publish_quiet_period(const QuietPeriod& period) {
    quiet_since_us_ = period.since_us;
    quiet_until_us_ = period.until_us;
  }
  void set_unavailable(bool unavailable) { unavailable_ = unavailable; }
  // These two expire, in case health stops.
  void set_silent_until(std::int64_t time_us) { silent_until_us_ = time_us; }
  void set_replaced_until(std::int64_t time_us) { replaced_until_us_ = time_us; }
  // Call after publish(), and before waking the subscribers.
  void finish_publishing(std::int64_t sampled_at_us, std::int64_t outage_since_us) {
    sampled_at_us_ = sampled_at_us;
    outage_since_us_ = outage_since_us;
    ++version_;
  }

private:
  std::array<Published<Replay>, kMaxNodes> standbys_{};
  std::atomic<std::uint64_t> primary_lsn_{0};
  std::atomic<std::int64_t> primary_sampled_at_{0};
  std::atomic<std::int64_t> sampled_at_us_{0};
  std::atomic<std::int64_t> quiet_since_us_{0};
  std::atomic<std::int64_t> quiet_until_us_{0};
  std::atomic<std::int64_t> outage_since_us_{0};
  std::atomic<std::int64_t> silent_until_us_{0};
  std::atomic<std::int64_t> replaced_until_us_{0};
  std::atomic<std::uint64_t> version_{0};
  std::atomic<bool> unavailable_{false};
  SampleRequests requests_;
  PrimarySamples primary_samples_{};
};

} // namespace weir::shmem

#include "child/runtime/replay_queue.h"

#include "common/shmem/mapping.h"

namespace weir::child {

ReplayQueue::ReplayQueue(Runtime& runtime)
    : runtime_(runtime), positions_(runtime.context().mapping->wal_positions()),
      alarm_(runtime.loop(), [this] { wake_sleeping(); }) {
  poll_.set(runtime.loop(), [this] {
    resume(timed_, INT64_MAX);
    poll_soon();
  });
}

void ReplayQueue::poll_soon() {
  constexpr Milliseconds kPoll{4};
  constexpr Milliseconds kOutagePoll{50}; // many reads may wait for a long time
  if (!timed_.empty() && !poll_.armed())
    poll_.arm(positions_.outage_since_us() != 0 ? kOutagePoll : kPoll);
}

void ReplayQueue::wait(WaitingRead& read, std::int64_t after_us, Kind kind,
                       std::int64_t expected_us) {
  constexpr std::int64_t kLongestSleep = 50'000;
  constexpr std::int64_t kEstimateError = 2'000;
  const std::int64_t now_us = monotonic_microseconds(runtime_.loop().now());
  read.hook_.unlink();
  read.not_before_us_ = now_us + std::min(expected_us / 2 - kEstimateError, kLongestSleep);
  (kind == Kind::Timed ? timed_ : untimed_).push_back(read);
  poll_soon();
  const bool needs_sample = positions_.sampled_at_us() <= after_us;
  if (std::exchange(read.after_us_, after_us) != after_us && needs_sample) ++new_reads_;
  if (positions_.sampled_at_us() > oldest_request_us_ || oldest_request_us_ == 0) {
    oldest_request_us_ = after_us;
    oldest_asked_at_us_ = now_us;
  }
  newest_request_us_ = std::max(newest_request_us_, after_us);
  request_soon();
}

void ReplayQueue::sleep(WaitingRead& read, std::int64_t until_us) {
  read.hook_.unlink();
  read.not_before_us_ = until_us;
  sleeping_.push_back(read);
  alarm_.fire_by(until_us);
}

void ReplayQueue::wake_sleeping() {
  resume(sleeping_, INT64_MAX);
  for (const WaitingRead& read : sleeping_) alarm_.fire_by(read.not_before_us_);
}

// One sample can then serve all reads of the turn.
void ReplayQueue::request_soon() {
  if (!std::exchange(request_due_, true)) runtime_.loop().defer([this] { request(); });
}

void ReplayQueue::request() {
  request_due_ = false;
  shmem::SampleRequests& requests = positions_.requests();
  requests.subscribe(runtime_.context().slot);
  // Health may have published between a read's look at the positions and the subscription.
  const bool may_have_missed = positions_.version() != seen_version_;
  if (requests.barrier(newest_request_us_, std::exchange(new_reads_, 0)))
    runtime_.context().wakes->at(process::RoleContext::kHealthWake).notify_sample();
  if (may_have_missed) on_published();
}

void ReplayQueue::on_published() {
  seen_version_ = positions_.version();
  // During an outage, a standby may become fit without any sample of the primary.
  const std::int64_t sampled_at_us =
      positions_.outage_since_us() != 0 ? INT64_MAX : positions_.sampled_at_us();
  resume(timed_, sampled_at_us);
  resume(untimed_, sampled_at_us);
  if (!timed_.empty() || !untimed_.empty()) request_soon();
}

void ReplayQueue::resume(List& reads, std::int64_t sampled_at_us) {
  const std::int64_t now_us = monotonic_microseconds(runtime_.loop().now());
  List queued;
  queued.swap(reads);
  while (!queued.empty()) {
    WaitingRead& read = queued.front();
    queued.pop_front();
    const bool is_due = read.after_us_ < sampled_at_us && read.not_before_us_ <= now_us;
    is_due ? read.resume_read() : reads.push_back(read);
  }
}

std::int64_t ReplayQueue::unanswered_us(std::int64_t now_us) const {
  const bool answered = oldest_request_us_ == 0 || positions_.sampled_at_us() > oldest_request_us_;
  return answered ? 0 : now_us - oldest_asked_at_us_;
}

} // namespace weir::child

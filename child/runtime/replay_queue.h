// The reads of one child that wait for a standby. The queue asks health for the sample that they
// need, once in a turn of the loop, and resumes them when health has published positions.
#pragma once

#include <boost/intrusive/list.hpp>

#include "child/runtime/runtime.h"
#include "common/base/io/event.h"
#include "common/base/io/precise_timer.h"
#include "common/shmem/views/wal_positions.h"
#include "lb/early_odds.h"

namespace weir::child {

// Leaves the queue when it is resumed or destroyed.
class WaitingRead {
public:
  // May also be called after the read has stopped waiting for another reason.
  virtual void resume_read() = 0;

protected:
  ~WaitingRead() = default;

private:
  friend class ReplayQueue;
  using Hook = boost::intrusive::list_member_hook<
      boost::intrusive::link_mode<boost::intrusive::auto_unlink>>;
  Hook hook_;
  std::int64_t after_us_ = 0;
  std::int64_t not_before_us_ = 0;
};

class ReplayQueue {
public:
  // Timed: the read is also resumed every few milliseconds, so that it can give up.
  enum class Kind : std::uint8_t { Timed, Untimed };

  explicit ReplayQueue(Runtime& runtime);

  // The read needs a sample that is sent after `after_us`. It sleeps through the first part of
  // `expected_us`, so that many waiting reads do not all run again for each sample.
  void wait(WaitingRead& read, std::int64_t after_us, Kind kind, std::int64_t expected_us = 0);
  // The read polls by itself, and is resumed at this time.
  void sleep(WaitingRead& read, std::int64_t until_us);
  // Call when health has woken this child.
  void on_published();
  // The age of the oldest request that no sample has followed; 0 if there is none.
  std::int64_t unanswered_us(std::int64_t now_us) const;
  lb::EarlyOdds& early_odds() { return early_odds_; }

private:
  using List = boost::intrusive::list<
      WaitingRead,
      boost::intrusive::member_hook<WaitingRead, WaitingRead::Hook, &WaitingRead::hook_>,
      boost::intrusive::constant_time_size<false>>;

  void wake_sleeping();
  void poll_soon();
  void request_soon();
  void request();
  void resume(List& reads, std::int64_t sampled_at_us);

  Runtime& runtime_;
  shmem::WalPositions& positions_;
  List timed_;
  List untimed_;
  List sleeping_;
  lb::EarlyOdds early_odds_;
  Timer poll_;
  PreciseTimer alarm_;
  std::uint64_t seen_version_ = 0; // no waiting read has seen older positions
  std::int64_t oldest_request_us_ = 0;
  std::int64_t oldest_asked_at_us_ = 0;
  std::int64_t newest_request_us_ = 0;
  std::uint32_t new_reads_ = 0; // since the last request()
  bool request_due_ = false;
};

} // namespace weir::child

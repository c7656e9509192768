// Counts the connections of each statement and pool in this child's shmem::UsageTable, and adds up
// the tables of all children. Keys are hashes and never 0. Nothing here allocates.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "child/runtime/hold_ages.h"
#include "common/base/event.h"
#include "common/shmem/mapping.h"

namespace weir::child {

class UsageCounts {
public:
  // A statement is quick while its calls hold their connections for less than this, or for a
  // small part of what the pool's slow statement takes. That one slows down all others.
  static constexpr Milliseconds kQuickHold{20};

  // One connection, or one call of a limited statement. It counts while this object exists.
  class Hold {
  public:
    Hold() = default;
    Hold(Hold&& other) noexcept { *this = std::move(other); }
    Hold& operator=(Hold&& other) noexcept;
    Hold(const Hold&) = delete;
    Hold& operator=(const Hold&) = delete;
    ~Hold() { reset(); }

    explicit operator bool() const { return owner_ != nullptr; }
    // The time until now was spent waiting for the connection.
    void restart();
    // Its transaction waits for the client, or runs a statement again.
    void set_idle(bool idle);
    bool is_for(std::uint64_t statement) const;
    // The statement is done, and its time is recorded. The pool stays counted, as for a pin.
    void finish();
    void reset() {
      if (owner_ != nullptr) release();
    }

  private:
    friend class UsageCounts;
    void leave_statement();
    void release();

    UsageCounts* owner_ = nullptr;
    std::int64_t since_us_ = 0;
    std::size_t statement_ = shmem::UsageTable::kNoRow;
    std::size_t pool_ = shmem::UsageTable::kNoRow;
    bool is_slow_ = false;
    bool is_idle_ = false;
  };

  struct Sum {
    std::int32_t count = 0;
    std::int32_t slow_count = 0;
    std::int32_t idle_count = 0;
    std::int32_t quick_elsewhere = 0; // of `count`, in other children where it is quick now
  };
  enum class Among : std::uint8_t { ThisChild, AllChildren };

  UsageCounts(shmem::Mapping& mapping, int slot, EventLoop& loop);

  // A different value in each run of pgweir, so that a client cannot aim at a row.
  std::uint64_t key_of(std::uint64_t scope, std::uint64_t name) const;

  // Empty if the table has no room for the statement. `pool` may be 0.
  Hold hold(std::uint64_t statement, std::uint64_t pool = 0);
  // By the statement's last calls in this child.
  static bool is_quick(const Hold& hold) { return !hold.is_slow_; }
  // The statement's connections in this child, including the hold.
  std::int32_t own_count(const Hold& hold) const {
    return table_.rows[hold.statement_].count.load(std::memory_order_relaxed);
  }
  // True if a call of the hold's statement has finished quickly since its request arrived, so that
  // it cannot have turned slow before. The other children then see it as quick.
  bool prove_quick(const Hold& hold, Monotonic arrival);
  // Includes the holds that any child has taken before this child's latest.
  Sum sum(std::uint64_t key, Among among = Among::AllChildren) const;
  // How long its calls take in this child, by the finished ones unless none is finishing.
  // max() if that is unknown.
  Monotonic::duration usual_hold(std::uint64_t statement) const;
  // Its calls in this child take a fraction of a second, and one has just finished.
  bool turns_over(std::uint64_t statement) const;
  // The statement is over its share of the pool. See kQuickHold.
  void note_slow(std::uint64_t pool, std::uint64_t statement);

  // The statement counts as a user of the pool for `credit` longer, but at most `limit` from now.
  void note_user(std::uint64_t pool, std::uint64_t fingerprint, Monotonic::duration credit,
                 Monotonic::duration limit);
  bool has_other_users(std::uint64_t pool, std::uint64_t fingerprint) const;

  // Publishes since when the statement's first deferred call waits. It must be repeated at least
  // every kPollPatience, or the other children ignore it. Monotonic{} withdraws it.
  static constexpr Milliseconds kPollPatience{200};
  void set_deferred(std::uint64_t statement, Monotonic since);
  bool is_deferred_elsewhere(std::uint64_t statement, Monotonic before) const;

  // Call while the statement has overdue calls. Returns for how long that has been so.
  Monotonic::duration note_overdue(std::uint64_t statement);
  void publish(std::uint64_t pool, const shmem::PoolFiller& filler);

private:
  // What only this child needs to know about a row.
  struct Timing {
    std::int64_t used_at_us = 0;
    HoldAges ages;
    std::int64_t finished_at_us = 0;
    std::int64_t mean_hold_us = 0; // a moving average
    std::int64_t overdue_since_us = 0;
    std::int64_t overdue_at_us = 0;
    std::int32_t allowance = 0; // a quick statement may have this many connections unchecked
    // Of a pool: the time of its slow statement, and when note_slow() recorded that.
    std::int64_t slowest_us = 0;
    std::int64_t slowest_at_us = 0;
  };

  std::int64_t now_us() const { return monotonic_microseconds(loop_.now()); }
  std::size_t row_for(std::uint64_t key);
  std::int64_t usual_hold_us(std::size_t row) const;
  std::int64_t quick_limit_us(std::size_t pool_row) const;
  template <typename Visit> void each_row(std::uint64_t key, Visit visit) const;

  shmem::Mapping& mapping_;
  const int slot_;
  EventLoop& loop_;
  shmem::UsageTable& table_;
  std::vector<Timing> timings_;
  bool warned_of_full_table_ = false;
};

} // namespace weir::child

// The outcomes of recent server logins, shared by all children. It is a lock-free cache: any child
// may write, and a torn or evicted entry reads as absent. Keys are keyed hashes, so the table holds
// no name or secret. All zeros is an empty table.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <optional>

#include "common/base/clock.h"

namespace weir::shmem {

class LoginVerdicts {
public:
  struct Key {
    std::uint64_t bucket = 0;
    std::uint64_t tag = 0;
  };
  struct Verdict {
    Monotonic began{};       // of the login, to the microsecond
    std::uint8_t method = 0; // what the server requested, 0 to 7
    bool accepted = false;
    bool was_slow = false;
    std::uint8_t origin = 0; // how the server saw pgweir, 0 to 3
  };

  std::optional<Verdict> find(Key key) const;
  void store(Key key, Verdict verdict);
  void erase(Key key);

  // Whether no invalidation has taken effect since that login began.
  bool is_current(const Verdict& verdict, Monotonic now) const;
  // Whether invalidate() has been called since then.
  bool is_revoked(const Verdict& verdict) const {
    return monotonic_microseconds(verdict.began) <= revoked_through_us_;
  }
  void invalidate(Monotonic now);
  // The verdicts are no longer current, but not revoked.
  void expire(Monotonic now);
  // The same for frequent callers: takes effect within a second, and at most once a second.
  void invalidate_soon(Monotonic now);

  // Advisory: lets one process perform a login that several need. A claim lapses after a second.
  bool claim(Key key, Monotonic now);
  void renew(Key key, Monotonic now);
  void release(Key key);

private:
  struct Entry {
    std::atomic<std::uint64_t> value;
    std::atomic<std::uint64_t> check; // value XOR tag
  };
  struct Bucket {
    std::array<Entry, 4> entries;
    std::atomic<std::int64_t> claimed_until_us;
  };

  std::atomic<std::int64_t> revoked_through_us_;
  std::atomic<std::int64_t> invalid_through_us_;
  std::atomic<std::int64_t> scheduled_us_;
  std::array<Bucket, 8192> buckets_;
};

} // namespace weir::shmem

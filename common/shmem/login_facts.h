// What the servers report to a new session, shared by all children. It is a lock-free cache: any
// child may write, and a torn, expired or evicted record reads as absent. It has no part in
// authentication; see login_verdicts.h for that. All zeros is an empty table.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "common/base/clock.h"
#include "common/shmem/published.h"

namespace weir::shmem {

class LoginFacts {
public:
  using Key = std::array<std::uint64_t, 2>; // a keyed hash; the first word selects the bucket
  struct Record {
    std::uint64_t oldest_change = 0; // connections from before this login change are outdated
    std::string facts;
    bool operator==(const Record&) const = default;
  };

  static constexpr std::size_t kMaxFactBytes = 2008;
  static constexpr std::size_t kWays = 8;
  static constexpr std::chrono::seconds kLifetime{30};

  std::optional<Record> find(Key key, Monotonic now) const;
  // Replaces the key's record, or else the bucket's oldest. Ignores facts over kMaxFactBytes.
  void store(Key key, const Record& record, Monotonic now);

private:
  static constexpr std::size_t kBuckets = 512;
  static constexpr std::size_t kWords = 256;

  // Kept apart from the records, so that a miss does not touch their pages.
  struct Slot {
    std::atomic<std::uint64_t> tag;
    std::atomic<std::int64_t> expires_ms;
  };

  std::array<std::array<Slot, kWays>, kBuckets> slots_;
  std::array<std::array<std::array<Word, kWords>, kWays>, kBuckets> records_;
};

} // namespace weir::shmem

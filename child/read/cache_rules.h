// When a cached result may be served, and which statements are worth storing (rule 40). Pure.
// Times are on the monotonic clock, in microseconds if the name ends in `_us`, otherwise in
// milliseconds.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/shmem/views/wal_positions.h"

namespace weir::child {

// A reload of the server's configuration can change results without ending a transaction.
inline constexpr std::int64_t kLongestQuietLifeUs = 60'000'000;

struct Freshness {
  std::int64_t now_us = 0;
  std::int64_t last_write = 0;       // through this pgweir, to the statement's tables
  std::int64_t max_staleness_us = 0; // 0: no limit
  std::int64_t lifetime_us = 0;      // 0: no limit
  shmem::QuietPeriod quiet{};
};

// The server that supplied the result had every write that completed before `stamp_us`.
constexpr bool is_fresh(std::int64_t stamp_us, const Freshness& rules) {
  if (stamp_us / 1000 <= rules.last_write) return false;
  const std::int64_t age_us = rules.now_us - stamp_us;
  if (rules.lifetime_us > 0 && age_us > rules.lifetime_us) return false;
  if (rules.max_staleness_us == 0 || age_us <= rules.max_staleness_us) return true;
  const bool nothing_has_ended = stamp_us >= rules.quiet.since_us &&
                                 rules.now_us - rules.quiet.until_us <= rules.max_staleness_us;
  return nothing_has_ended && age_us <= kLongestQuietLifeUs;
}

// A statement with less than one hit for four misses stores only a sample of its results. The
// sample shows when it is worth more again.
class HitRecord {
public:
  static constexpr int kPatience = 4096; // misses in a row
  static constexpr int kSamplePeriod = 16;

  // Whether to store this result.
  bool on_miss() {
    add_debt(1);
    skipped_ = debt_ < kPatience ? 0 : (skipped_ + 1) % kSamplePeriod;
    return skipped_ == 0;
  }
  void on_hit() { add_debt(-4); }
  // Copying it has cost as much as many small results.
  void on_too_large() { add_debt(kPatience / 8); }

private:
  void add_debt(int amount) { debt_ = std::clamp(debt_ + amount, 0, kPatience + (kPatience / 8)); }

  int debt_ = 0;
  int skipped_ = 0;
};

// This child's part of a total that `sharers` children divide. The others may hold more than their
// parts for a moment, and are using `others`.
constexpr std::uint64_t share_of(std::uint64_t total, std::uint64_t sharers, std::uint64_t others) {
  return std::min(total / std::max<std::uint64_t>(sharers, 1), total - std::min(total, others));
}

} // namespace weir::child

// Counts the checks of a node: from the first question through its repetitions to a good answer or
// a failure. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/shmem/counters/check_counts.h"

namespace weir::health {

class CheckTally {
public:
  CheckTally() = default;
  // Goes on where another has ended.
  explicit CheckTally(const shmem::CheckCounts& counts) : counts_(counts) {}
  const shmem::CheckCounts& counts() const { return counts_; }

  // One try of a check, which began at ASKED_MS. FINAL: a bad answer is not tried again, but
  // counts. NOW: epoch seconds.
  void tried(std::int64_t asked_ms, bool good, bool final, std::int64_t now_ms, std::int64_t now) {
    if (retries_ == 0) begun_ms_ = asked_ms;
    if (!good && !final) {
      ++retries_;
      ++counts_.retries;
      counts_.most_retries = std::max(counts_.most_retries, retries_);
      return;
    }
    const auto ms =
        static_cast<std::uint32_t>(std::clamp<std::int64_t>(now_ms - begun_ms_, 0, UINT32_MAX));
    counts_.least_ms = counts_.total == 0 ? ms : std::min(counts_.least_ms, ms);
    counts_.most_ms = std::max(counts_.most_ms, ms);
    counts_.sum_ms += ms;
    ++counts_.total;
    ++(good ? counts_.good : counts_.failed);
    counts_.last = now;
    (good ? counts_.last_good : counts_.last_failed) = now;
    retries_ = 0;
  }

private:
  shmem::CheckCounts counts_;
  std::int64_t begun_ms_ = 0;
  std::uint32_t retries_ = 0; // of the running check
};

} // namespace weir::health

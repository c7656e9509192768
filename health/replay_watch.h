// Whether a standby's replay is blocked by a session. Recovery conflicts that last a moment are
// routine, so replay must have waited at one position for kPatience. It then counts as blocked
// until a check finds it not waiting. Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/clock.h"

namespace weir::health {

class ReplayWatch {
public:
  // While replay waits, it is checked this often.
  static constexpr Milliseconds kPatience{400};

  // Returns whether it is blocked.
  bool checked(bool waits, std::uint64_t replayed, Monotonic now) {
    if (!waits) {
      wait_.reset();
      return is_blocked_ = false;
    }
    if (!wait_ || wait_->position != replayed) wait_ = Wait{replayed, now};
    is_blocked_ = is_blocked_ || now - wait_->since >= kPatience;
    return is_blocked_;
  }
  bool waits() const { return wait_.has_value(); }

private:
  struct Wait {
    std::uint64_t position;
    Monotonic since;
  };
  std::optional<Wait> wait_;
  bool is_blocked_ = false;
};

} // namespace weir::health

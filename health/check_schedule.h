// When a node is checked next: a new connection, beside the questions over the one that is kept
// open. Pure.
#pragma once

#include "common/base/clock.h"
#include "health/judge.h"

namespace weir::health {

struct CheckTimes {
  Milliseconds period{0}; // health_check_period; 0: kSeldom
  Milliseconds retry_delay{1000};
  Milliseconds address_period{0}; // address_check_period if the address is forwarded, or else 0
};

inline constexpr Milliseconds kSeldom{10000};
inline constexpr Milliseconds kOften{1000};
inline constexpr Milliseconds kAtOnce{50}; // least pause between two tries

// From the end of the last check. KEPT: a check connection is open, which tells by itself when it
// ends.
Milliseconds until_next_check(const NodeHealth& health, bool kept, const CheckTimes& times);

} // namespace weir::health

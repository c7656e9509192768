// Tests a snapshot for the findings of findings.def. Pure.
#pragma once

#include <string>
#include <vector>

#include "common/base/findings.h"
#include "monitor/snapshot.h"

namespace weir::monitor {

using findings::Urgency;

// etc/alerts.yml has the same thresholds.
inline constexpr double kMaxLagSeconds = 30;
inline constexpr std::uint64_t kMaxLoginFailures = 10; // within the window
inline constexpr double kMaxClientRatio = 0.9;
inline constexpr double kMaxErrorRatio = 0.1;
inline constexpr double kMaxP99Seconds = 1;

struct Problem {
  Urgency urgency = Urgency::Warning;
  std::string_view code; // stable, for programs
  std::string message;
  int node = -1;
};

// Critical problems come first. `now` must include its history.
std::vector<Problem> find_problems(const Snapshot& now);

} // namespace weir::monitor

// Decides what needs an operator's attention. Pure. The thresholds are those of etc/alerts.yml.
#pragma once

#include <string>
#include <vector>

#include "monitor/snapshot.h"

namespace weir::monitor {

// Critical: clients fail now, data is at risk, or the next failure would not be handled.
enum class Urgency : std::uint8_t { Warning, Critical };
std::string_view urgency_name(Urgency urgency);

struct Problem {
  Urgency urgency = Urgency::Warning;
  std::string_view code; // stable, for programs
  std::string message;
  int node = -1;
};

// Critical problems come first. `now` must include its history.
std::vector<Problem> find_problems(const Snapshot& now);

} // namespace weir::monitor

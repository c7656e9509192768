// The conclusion of "pgweir doctor". Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "tools/doctor/doctor_takeover.h"

namespace weir::tools {

// What would happen if the primary failed.
enum class FailoverOutlook : std::uint8_t {
  NotApplicable, // there are no nodes with roles
  NoCheckUser,
  NoStandby,
  Disallowed, // by the primary's backend_flag
  Off,
  Promotion, // by pgweir
  Command,
};

struct Findings {
  int problems = 0;
  FailoverOutlook failover = FailoverOutlook::NotApplicable;
  bool needs_both_members = false; // of a pair, for a failover
};

std::string verdict(const Findings& found, const std::optional<Predecessor>& running);

} // namespace weir::tools

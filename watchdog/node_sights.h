// Tells the other members what this one's health checks see, and has a node checked at once when
// they see it differently.
#pragma once

#include <optional>
#include <vector>

#include "common/process/role_context.h"
#include "watchdog/agreement/participant.h"

namespace weir::watchdog {

class NodeSights {
public:
  explicit NodeSights(process::RoleContext& context) : context_(context) {}
  // `primary` is -1 while there is none.
  void report(const config::Config& config, int primary, Participant& participant);

private:
  process::RoleContext& context_;
  int primary_ = -1; // the last one that was known
  std::vector<std::optional<Monotonic>> down_since_;
  std::vector<int> disputed_;
};

} // namespace weir::watchdog

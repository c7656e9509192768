// Gives an all-clear the level of its alarm, so that a log of only warnings shows both.
#pragma once

#include <utility>

#include "common/base/log.h"

namespace weir::log {

// Each function returns the level of the line that reports it.
class Alarm {
public:
  Level raise() { return level_ = Level::Warning; }
  Level clear() { return std::exchange(level_, Level::Log); }

private:
  Level level_ = Level::Log;
};

} // namespace weir::log

// As PID 1 of a container, the parent inherits the processes that external commands leave behind.
#pragma once

#include <sys/types.h>

namespace weir::parent {

class OrphanReaper {
public:
  // Reaps those that have ended. Call it about once a second. Does nothing unless this is PID 1.
  void tick();

private:
  pid_t unclaimed_ = 0; // the group leader that was a zombie at the previous tick
};

} // namespace weir::parent

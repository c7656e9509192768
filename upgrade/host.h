// What Upgrader and Takeover need of the parent.
#pragma once

#include <string>
#include <vector>

#include "common/process/role_context.h"
#include "upgrade/generation.h"
#include "upgrade/roll_call.h"

namespace weir::upgrade {

class Host {
public:
  // The children, the watchdog and the budget process.
  virtual std::vector<Forked> processes() = 0;
  // What the parent is in the middle of, so that no other program can replace it now; or empty.
  virtual std::string obstacle() = 0;
  // Fills in the flags and sockets.
  virtual void describe(Generation& generation) = 0;
  // Before exec(): kills the processes that have nothing to pass on, or all.
  virtual void kill_processes(bool all) = 0;

  // For Takeover. All children are running.
  virtual bool has_children() = 0;
  virtual const shmem::NodeView& nodes() = 0;
  virtual bool is_changing_nodes() = 0;
  // Starts the watchdog or the budget process, if the configuration has it. `state` may be null.
  virtual void start(Member::Kind role, Packet* state) = 0;
  // The clients go on. It may destroy the Takeover later.
  virtual void on_taken_over() = 0;

protected:
  ~Host() = default;
};

} // namespace weir::upgrade

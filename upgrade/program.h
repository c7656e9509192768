// Executes another program with a Generation, and reads that in the program that was executed.
#pragma once

#include <optional>

#include "upgrade/generation.h"
#include "upgrade/link/channel.h"

namespace weir::upgrade {

// With the command line of this process. Done or Failed will go to `reply`. It returns only after a
// failure, which has changed nothing.
Error execute(int program, const Generation& generation, const Channel& reply);

struct Inheritance {
  Result<Generation> generation; // an error: this program cannot read it
  Channel reply;
};
// Nothing after an ordinary start. Call it once, before this process has threads or children.
std::optional<Inheritance> take_inheritance();

// The signals with which operators stop and reload pgweir. They wait while an upgrade runs, also
// across exec().
void block_control_signals(bool blocked = true);

} // namespace weir::upgrade

// What every forked process does first.
#pragma once

#include <sys/types.h>

#include "common/base/io/event_loop.h"

namespace weir::process {

// As fork(). Until enter_child(), a signal to the new process would reach this event loop a second
// time, so all signals are blocked there.
pid_t fork_with_blocked_signals();

// In the child of a fork: leaves the parent's event loop alone, resets and unblocks signals (none
// that operators send ends the process), and makes sure that this process ends when the parent does
// (however that ends). False: the parent is gone already.
bool enter_child(EventLoop* inherited, pid_t parent);

// Lets go of the parent's connections to servers and to other machines. A copy would keep each one
// open, and in the parent's epoll set, after the parent has closed it.
void drop_inherited_connections();

} // namespace weir::process

// The signals with which the parent stops a child. SIGTERM and SIGINT cannot serve: systemd, pkill
// and terminals send those to every process, and only the parent knows what they mean.
#pragma once

#include <csignal>

namespace weir::process {

inline int smart_stop_signal() {
  return SIGRTMIN;
}
inline int fast_stop_signal() {
  return SIGRTMIN + 1;
}

} // namespace weir::process

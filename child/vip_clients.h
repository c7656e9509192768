// Closes the clients that are connected to the VIP when the watchdog gives it up. They could not
// reach this machine afterwards, and their transactions would keep their locks.
#pragma once

#include "child/session_table.h"

namespace weir::child {

class VipClients {
public:
  VipClients(Runtime& runtime, SessionTable& sessions) : runtime_(runtime), sessions_(sessions) {}
  // Call at the start, and when the process was woken.
  void look();

private:
  void close_due();

  Runtime& runtime_;
  SessionTable& sessions_;
  std::int64_t closes_at_ms_ = -1; // the last request of the watchdog; 0: none
  Timer again_{runtime_.loop(), [this] { close_due(); }};
};

} // namespace weir::child

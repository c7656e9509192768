// The VIP's advisory lock on one server, under virtual time.
#pragma once

#include "watchdog/vip/vip_arbiter.h"

namespace weir::sim {

class FakeLock {
public:
  // Whether `session` holds the lock afterwards.
  bool heartbeat(int session, Monotonic now) {
    if (now - heard_ > watchdog::kLockIdleTimeout) owner_ = 0;
    if (owner_ == 0) owner_ = session;
    if (owner_ == session) heard_ = now;
    return owner_ == session;
  }
  void close(int session) {
    if (owner_ == session) owner_ = 0;
  }
  void restart() { owner_ = 0; }

private:
  int owner_ = 0;
  Monotonic heard_{};
};

} // namespace weir::sim

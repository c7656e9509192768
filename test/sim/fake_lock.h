// The VIP's advisory lock on one server, under virtual time.
#pragma once

#include "watchdog/vip/vip_arbiter.h"

namespace weir::sim {

class FakeLock {
public:
  // Whether `session` holds the lock afterwards.
  bool heartbeat(int session, Monotonic now, Milliseconds idle_timeout) {
    if (now > expires_at_) owner_ = 0;
    if (owner_ == 0) owner_ = session;
    if (owner_ == session) expires_at_ = now + idle_timeout;
    return owner_ == session;
  }
  void close(int session) {
    if (owner_ == session) owner_ = 0;
  }
  void restart() { owner_ = 0; }

private:
  int owner_ = 0;
  Monotonic expires_at_{};
};

} // namespace weir::sim

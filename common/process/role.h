// What one of the parent's processes runs. A test can start several roles in its own process, and
// turn their loops itself.
#pragma once

#include "common/base/io/event_loop.h"
#include "common/base/log.h"
#include "common/base/result.h"

namespace weir::process {

class Role {
public:
  Role() = default;
  virtual ~Role() = default;
  Role(const Role&) = delete;
  Role& operator=(const Role&) = delete;

  // Until the process should end. Returns its exit status.
  int run() {
    watch_signals();
    if (const Status started = start(); !started) {
      log::error("{}", started.error().one_line());
      return 1;
    }
    loop().run();
    return 0;
  }

  // Registers every event but the signals with loop(). Call it once.
  virtual Status start() = 0;
  virtual EventLoop& loop() = 0;

private:
  virtual void watch_signals() = 0;
};

} // namespace weir::process

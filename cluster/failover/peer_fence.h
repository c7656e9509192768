// wd_fence_command: stops the other member of a pair, so that this one may promote without it.
#pragma once

#include <functional>

#include "common/base/result.h"
#include "common/command/command.h"
#include "common/config/config.h"

namespace weir::cluster {

class PeerFence {
public:
  explicit PeerFence(EventLoop& loop) : loop_(loop), command_(loop) {}
  // `done` is called once, from the loop.
  void run(const config::Config& config, int peer, std::function<void(Status)> done);

private:
  EventLoop& loop_;
  command::Command command_;
};

} // namespace weir::cluster

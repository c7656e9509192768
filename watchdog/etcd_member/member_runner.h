// Runs the etcd process of the managed member with the flags that the installed version accepts.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/base/io/event.h"
#include "common/command/command.h"
#include "watchdog/etcd_member/member_process.h"

namespace weir::watchdog {

// The destructor kills the process.
class MemberRunner {
public:
  // `lines` is the output that judge_member_end() needs.
  using Done = std::function<void(const command::Outcome&, const std::vector<std::string>& lines)>;

  explicit MemberRunner(EventLoop& loop) : command_(loop) {}

  // Queries the version at each start, because the package can be upgraded while pgweir runs.
  // Calls `done` once, when etcd has ended or could not be started; that can be before this
  // returns.
  void start(MemberLaunch launch, Done done);
  // Kills the process. `done` is called later.
  void stop() { command_.stop(); }
  bool running() const { return command_.running(); }

private:
  void run_member(std::string line, Done done);

  command::Command command_;
  std::vector<std::string> lines_;
};

} // namespace weir::watchdog

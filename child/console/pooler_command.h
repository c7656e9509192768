// Runs one of PAUSE, RESUME, RELOAD, SET and the related commands. The parent changes the state.
// The answer comes when every child has applied it, and for PAUSE and WAIT_CLOSE when their server
// connections are closed.
#pragma once

#include "child/admin/census.h"
#include "child/admin/console_command.h"
#include "child/console/console.h"
#include "common/base/io/event.h"

namespace weir::child {

class PoolerCommand {
public:
  using Done = std::function<void(Result<LocalAnswer>)>;

  // `asked_by` is for the parent's log.
  PoolerCommand(const ConsoleServices& services, std::string asked_by)
      : services_(services), asked_by_(std::move(asked_by)) {}

  // One at a time. `done` is called once, unless abandon() comes first.
  void run(const admin::ConsoleCommand& command, Done done);
  // A cancel request. It undoes a PAUSE that still waits.
  void cancel();
  // The console client has left. That ends its SUSPEND, but not a PAUSE.
  void abandon();
  // For an upgrade, in which the client leaves but its SUSPEND goes on. Returns the old value.
  bool exchange_suspended(bool suspended) { return std::exchange(suspended_, suspended); }

private:
  void find_client(const admin::Census& census);
  void count_calls(const admin::Census& census);
  void ask_parent(std::uint64_t client = 0);
  void on_outcome(const shmem::NodeOutcome& outcome);
  void poll();
  void on_census(const admin::Census& census);
  void resume();
  void finish(Result<LocalAnswer> answer);

  const ConsoleServices& services_;
  const std::string asked_by_;
  admin::ConsoleCommand command_;
  Done done_;
  Timer poll_{services_.runtime.loop(), [this] { poll(); }};
  Monotonic began_{};
  std::string notice_;
  bool waiting_ = false;  // the parent has accepted the command
  bool canceled_ = false; // before that; it takes effect when the parent has answered
  bool suspended_ = false;
};

} // namespace weir::child

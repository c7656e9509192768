// Decides when a session's loop runs: never recursively, and not so long that other clients wait.
#pragma once

#include "child/runtime/callback_guard.h"
#include "common/base/io/event.h"

namespace weir::child {

class InputScheduler {
public:
  InputScheduler(EventLoop& loop, std::function<void()> run) : loop_(loop), run_(std::move(run)) {}

  // False if the loop is already running. take_repeat() then returns true once.
  bool enter() { return !(repeat_ = std::exchange(running_, true)); }
  bool take_repeat() { return std::exchange(repeat_, false); }
  void leave() { running_ = false; }

  void run_now() { run_(); }
  // Runs the loop at the end of this turn of the event loop.
  void run_soon() {
    repeat_ = running_;
    if (running_ || std::exchange(run_due_, true)) return;
    defer([this] {
      run_due_ = false;
      run_();
    });
  }
  // Runs it in the next turn, after other clients' events.
  void yield() {
    if (!next_turn_.assigned()) next_turn_.set(loop_, run_);
    next_turn_.arm(Milliseconds(0));
  }
  bool yielded() const { return next_turn_.armed(); }
  // Calls `read` after this turn's events, which must still be in progress. Does not allocate.
  template <typename Read> void read_last(Read read) {
    if (std::exchange(read_due_, true)) return;
    loop_.defer([this, read] {
      read_due_ = false;
      read();
    });
  }
  template <typename Task> void defer(Task task) { loop_.defer(guard_.wrap(std::move(task))); }

  bool due() const { return run_due_ || read_due_; }
  bool idle() const { return !running_ && !due(); }

private:
  EventLoop& loop_;
  std::function<void()> run_;
  CallbackGuard guard_;
  Timer next_turn_;
  bool running_ = false;
  bool repeat_ = false;
  bool run_due_ = false;
  bool read_due_ = false;
};

} // namespace weir::child

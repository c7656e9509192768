// What a session needs from the process that runs it. Sessions are identified by their slot.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "child/protocol/cancel_key.h"
#include "common/base/clock.h"
#include "parser/signal_call.h"

namespace weir::child {

// A client of any child.
struct LocatedClient {
  CancelKey key;
  std::string role; // with which it logs in to the servers
  std::uint64_t role_namespace = 0;
};

class SessionHost {
public:
  // The session may be suspended if it stays idle. Not virtual, because each transaction calls it.
  void on_idle() {
    if (!std::exchange(idle_check_due_, true)) schedule_idle_check();
  }
  // The time limits of all sessions are checked no later than `at`.
  virtual void set_deadline(Monotonic at) = 0;
  // The session is destroyed at the end of this turn of the loop.
  virtual void on_closed(int slot) = 0;
  // Moves the session to the child that it was assigned to, at the end of this turn.
  virtual void migrate_soon(int slot) = 0;

  virtual std::uint64_t next_session_number() = 0;
  virtual CancelKey new_cancel_key(int slot) = 0;
  // `done` is called when the request has been handled.
  virtual void route_cancel(CancelKey key, const std::function<void()>& done) = 0;
  // These two call `done` once, possibly before they return.
  virtual void locate_client(std::uint32_t login_id,
                             std::function<void(const std::optional<LocatedClient>&)> done) = 0;
  virtual void signal_client(CancelKey key, parser::Signal signal,
                             std::function<void(bool delivered)> done) = 0;
  // A session's state has become larger by that many bytes.
  virtual void on_state_growth(std::size_t bytes) = 0;

protected:
  ~SessionHost() = default;
  // Called once until idle_check_started().
  virtual void schedule_idle_check() = 0;
  void idle_check_started() { idle_check_due_ = false; }

private:
  bool idle_check_due_ = false;
};

} // namespace weir::child

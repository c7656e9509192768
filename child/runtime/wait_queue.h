// Sessions that wait for a primary, a catalog lookup or a shared LISTEN. Each is retried, in order
// of arrival, at wake() and every 250 ms until it removes itself.
#pragma once

#include <boost/intrusive/list.hpp>

#include "common/base/io/event.h"

namespace weir::child {

// Leaves its queue when it is destroyed.
class Waiter {
public:
  // May add and remove any waiter, but must destroy none before the end of the turn.
  virtual void resume_parked() = 0;

protected:
  ~Waiter() = default;

private:
  friend class WaitQueue;
  using Hook = boost::intrusive::list_member_hook<
      boost::intrusive::link_mode<boost::intrusive::auto_unlink>>;
  Hook hook_;
};

class WaitQueue {
public:
  explicit WaitQueue(EventLoop& loop) : loop_(loop) {}

  // A waiter that is already queued keeps its place.
  void wait(Waiter& waiter);
  void remove(Waiter& waiter) { waiter.hook_.unlink(); }
  void wake();
  // Calls wake() at the end of this turn of the loop.
  void wake_soon();
  // Brings the next retry forward.
  void wake_within(Milliseconds delay);

private:
  void arm();

  EventLoop& loop_;
  boost::intrusive::list<Waiter,
                         boost::intrusive::member_hook<Waiter, Waiter::Hook, &Waiter::hook_>,
                         boost::intrusive::constant_time_size<false>>
      waiters_;
  Timer retry_{loop_, [this] { wake(); }};
  Monotonic retry_at_{};
};

} // namespace weir::child

#include "child/runtime/wait_queue.h"

#include <vector>

namespace weir::child {

void WaitQueue::wait(Waiter& waiter) {
  if (!waiter.hook_.is_linked()) waiters_.push_back(waiter);
  arm();
}

void WaitQueue::wake() {
  std::vector<Waiter*> queued;
  for (Waiter& waiter : waiters_) queued.push_back(&waiter);
  for (Waiter* waiter : queued) {
    if (waiter->hook_.is_linked()) waiter->resume_parked();
  }
  arm();
}

void WaitQueue::wake_soon() {
  if (!waiters_.empty()) loop_.defer([this] { wake(); });
}

void WaitQueue::wake_within(Milliseconds delay) {
  if (retry_.armed() && retry_at_ <= loop_.now() + delay) return;
  retry_at_ = loop_.now() + delay;
  retry_.arm(delay);
}

void WaitQueue::arm() {
  if (!waiters_.empty()) wake_within(Milliseconds(250));
}

} // namespace weir::child

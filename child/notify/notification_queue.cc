#include "child/notify/notification_queue.h"

#include <utility>

namespace weir::child {

void NotificationQueue::add(NotificationPtr notification) {
  if (overflowed()) return;
  bytes_ += notification->message.size();
  waiting_.push_back(std::move(notification));
  if (overflowed()) waiting_.clear();
}

void NotificationQueue::keep_only(const ClientChannels::Names& channels) {
  std::erase_if(waiting_, [&](const NotificationPtr& one) {
    if (channels.contains(one->channel)) return false;
    bytes_ -= one->message.size();
    return true;
  });
}

void NotificationQueue::take(std::string& out, std::size_t size) {
  while (!waiting_.empty() && out.size() < size) {
    out += waiting_.front()->message;
    bytes_ -= waiting_.front()->message.size();
    waiting_.pop_front();
  }
}

} // namespace weir::child

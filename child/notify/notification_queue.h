// What a client is still to be told by the shared listening connection, in order. The messages
// themselves are shared by all clients that wait for them. Pure.
#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <string>

#include "child/notify/client_channels.h"

namespace weir::child {

struct Notification {
  std::string channel;
  std::string message; // as it goes to the client
};
using NotificationPtr = std::shared_ptr<const Notification>;

class NotificationQueue {
public:
  // LIMIT: the bytes of all messages that may wait.
  explicit NotificationQueue(std::size_t limit) : limit_(limit) {}

  bool empty() const { return waiting_.empty(); }
  const std::deque<NotificationPtr>& waiting() const { return waiting_; }
  // There were more than may wait: none is kept any more.
  bool overflowed() const { return bytes_ > limit_; }
  void add(NotificationPtr notification);
  // Those of other channels are forgotten.
  void keep_only(const ClientChannels::Names& channels);
  // Appends the oldest ones to OUT, until that has SIZE bytes or more.
  void take(std::string& out, std::size_t size);

private:
  std::size_t limit_;
  std::size_t bytes_ = 0; // of waiting_; it stays above the limit after an overflow
  std::deque<NotificationPtr> waiting_;
};

} // namespace weir::child

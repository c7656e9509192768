// Notifications wait in their order, and not without a limit.
#include "child/notify/notification_queue.h"

#include <gtest/gtest.h>

namespace weir::child {
namespace {

NotificationPtr notification(const char* channel, const char* message) {
  return std::make_shared<const Notification>(Notification{channel, message});
}

std::string take(NotificationQueue& queue, std::size_t size) {
  std::string out;
  queue.take(out, size);
  return out;
}

TEST(NotificationQueueTest, whole_messages_in_order) {
  NotificationQueue queue(100);
  EXPECT_TRUE(queue.empty());
  for (const char* message : {"one ", "two ", "three "}) queue.add(notification("a", message));
  EXPECT_EQ(take(queue, 5), "one two ");
  EXPECT_EQ(take(queue, 5), "three ");
  EXPECT_TRUE(queue.empty());
  EXPECT_EQ(take(queue, 5), "");
}

TEST(NotificationQueueTest, other_channels_are_forgotten) {
  NotificationQueue queue(100);
  for (const char* channel : {"a", "b", "a"}) queue.add(notification(channel, channel));
  queue.keep_only({"b"});
  EXPECT_EQ(take(queue, 100), "b");
}

TEST(NotificationQueueTest, too_many) {
  NotificationQueue queue(10);
  queue.add(notification("a", "12345"));
  queue.add(notification("a", "12345"));
  EXPECT_FALSE(queue.overflowed());
  EXPECT_EQ(take(queue, 1), "12345");
  queue.add(notification("b", "12345"));
  queue.keep_only({"a"});
  queue.add(notification("a", "12345"));
  EXPECT_FALSE(queue.overflowed()) << "room was made twice";
  queue.add(notification("a", "1"));
  EXPECT_TRUE(queue.overflowed());
  EXPECT_TRUE(queue.empty()) << "it is of no use any more";
  queue.add(notification("a", "1"));
  EXPECT_TRUE(queue.empty());
}

} // namespace
} // namespace weir::child

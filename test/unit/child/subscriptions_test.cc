// Who hears of what, and what the server is told for that.
#include "child/notify/subscriptions.h"

#include <gtest/gtest.h>

namespace weir::child {
namespace {

using Names = std::vector<std::string>;
using Subscribers = std::vector<Subscriber*>;

class Nobody final : public Subscriber {
public:
  void on_notification(const NotificationPtr&) override {}
};

class SubscriptionsTest : public testing::Test {
protected:
  Subscriptions all_;
  std::array<Nobody, 3> who_;
};

TEST_F(SubscriptionsTest, each_is_told_of_its_channels_once) {
  all_.add("a", who_[0]);
  all_.add("a", who_[0]);
  all_.add("a", who_[1]);
  all_.add("b", who_[1]);
  EXPECT_EQ(all_.of("a"), (Subscribers{&who_[0], &who_[1]}));
  EXPECT_EQ(all_.of("b"), Subscribers{&who_[1]});
  EXPECT_TRUE(all_.of("c").empty());
  EXPECT_TRUE(all_.of("").empty());
  EXPECT_EQ(all_.everybody(), (Subscribers{&who_[0], &who_[1]}));
  all_.remove("a", who_[0]);
  all_.remove("a", who_[2]);
  all_.remove("c", who_[2]);
  EXPECT_EQ(all_.of("a"), Subscribers{&who_[1]});
  all_.remove("a", who_[1]);
  all_.remove("b", who_[1]);
  EXPECT_TRUE(all_.empty());
  EXPECT_TRUE(all_.everybody().empty());
}

TEST_F(SubscriptionsTest, the_server_is_told_of_the_first_and_behind_the_last) {
  all_.add("a", who_[0]);
  Subscriptions::Changes first = all_.take_changes();
  EXPECT_EQ(first.listen, Names{"a"});
  EXPECT_TRUE(first.unlisten.empty());
  EXPECT_FALSE(all_.is_heard("a")) << "it has not answered";
  all_.add("a", who_[1]);
  EXPECT_TRUE(all_.take_changes().none());
  all_.confirm(first);
  EXPECT_TRUE(all_.is_heard("a"));
  all_.remove("a", who_[0]);
  EXPECT_FALSE(all_.has_changes());
  all_.remove("a", who_[1]);
  EXPECT_FALSE(all_.is_heard("a"));
  EXPECT_EQ(all_.take_changes().unlisten, Names{"a"});
  EXPECT_FALSE(all_.has_changes());
}

// LISTEN, UNLISTEN and LISTEN are under way: the answer to the first says nothing of the third.
TEST_F(SubscriptionsTest, given_up_and_wanted_again) {
  all_.add("a", who_[0]);
  const Subscriptions::Changes first = all_.take_changes();
  all_.remove("a", who_[0]);
  const Subscriptions::Changes second = all_.take_changes();
  EXPECT_EQ(second.unlisten, Names{"a"});
  all_.add("a", who_[1]);
  const Subscriptions::Changes third = all_.take_changes();
  EXPECT_EQ(third.listen, Names{"a"});
  all_.confirm(first);
  EXPECT_FALSE(all_.is_heard("a"));
  all_.confirm(second);
  EXPECT_FALSE(all_.is_heard("a"));
  all_.confirm(third);
  EXPECT_TRUE(all_.is_heard("a"));
}

TEST_F(SubscriptionsTest, gone_before_the_server_was_told) {
  all_.add("a", who_[0]);
  all_.remove("a", who_[0]);
  all_.add("a", who_[0]);
  const Subscriptions::Changes changes = all_.take_changes();
  EXPECT_EQ(changes.listen, Names{"a"});
  EXPECT_TRUE(changes.unlisten.empty());
}

TEST_F(SubscriptionsTest, another_server_is_told_everything) {
  all_.add("a", who_[0]);
  all_.add("b", who_[1]);
  const Subscriptions::Changes old = all_.take_changes();
  all_.confirm(old);
  all_.remove("b", who_[1]);
  all_.start_again();
  EXPECT_FALSE(all_.is_heard("a"));
  const Subscriptions::Changes changes = all_.take_changes();
  EXPECT_EQ(changes.listen, Names{"a"});
  EXPECT_TRUE(changes.unlisten.empty());
  all_.confirm(old);
  EXPECT_FALSE(all_.is_heard("a"));
  all_.confirm(changes);
  EXPECT_TRUE(all_.is_heard("a"));
}

} // namespace
} // namespace weir::child

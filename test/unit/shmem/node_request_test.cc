#include "common/shmem/node_request.h"

#include <gtest/gtest.h>

#include <vector>

#include "test/unit/shmem/shared_object.h"

namespace weir::shmem {
namespace {

NodeRequest request(NodeAction action, int node) {
  NodeRequest request;
  request.action = action;
  request.node = node;
  return request;
}

NodeOutcome refused(const char* why) {
  NodeOutcome outcome;
  outcome.reason.assign(why);
  return outcome;
}

TEST(NodeRequestDesk, an_answer_reaches_the_one_who_asked) {
  const Shared<NodeRequestDesk> desk;
  EXPECT_FALSE(desk->take());
  const auto first = desk->ask(request(NodeAction::Attach, 1));
  const auto second = desk->ask(request(NodeAction::Detach, 2));
  ASSERT_TRUE(first && second);
  EXPECT_FALSE(desk->outcome(*first));
  const auto one = desk->take();
  const auto two = desk->take();
  ASSERT_TRUE(one && two);
  EXPECT_FALSE(desk->take());
  EXPECT_EQ(one->request.node, 1);
  EXPECT_EQ(two->request.action, NodeAction::Detach);
  EXPECT_TRUE(desk->answer(two->ticket, refused("no")));
  EXPECT_FALSE(desk->outcome(*first));
  const auto outcome = desk->outcome(*second);
  ASSERT_TRUE(outcome);
  EXPECT_FALSE(outcome->accepted);
  EXPECT_EQ(outcome->reason.view(), "no");
  EXPECT_FALSE(desk->outcome(*second)) << "an outcome is told once";
}

TEST(NodeRequestDesk, a_full_desk_takes_no_more) {
  const Shared<NodeRequestDesk> desk;
  std::vector<NodeRequestDesk::Ticket> tickets;
  while (const auto ticket = desk->ask(request(NodeAction::Attach, 0))) tickets.push_back(*ticket);
  EXPECT_EQ(tickets.size(), NodeRequestDesk::kSlots);
  const auto asked = desk->take();
  ASSERT_TRUE(asked);
  EXPECT_FALSE(desk->ask(request(NodeAction::Attach, 0))) << "taken is not yet answered";
  desk->answer(asked->ticket, refused("no"));
  EXPECT_FALSE(desk->ask(request(NodeAction::Attach, 0))) << "answered, and not yet read";
  EXPECT_TRUE(desk->outcome(asked->ticket));
  EXPECT_TRUE(desk->ask(request(NodeAction::Attach, 0)));
}

TEST(NodeRequestDesk, requests_are_taken_in_the_order_in_which_they_were_asked) {
  const Shared<NodeRequestDesk> desk;
  const auto first = desk->ask(request(NodeAction::Detach, 1));
  desk->ask(request(NodeAction::Detach, 2));
  desk->answer(desk->take()->ticket, refused("no"));
  desk->outcome(*first);
  desk->ask(request(NodeAction::Attach, 3)); // where the first one lay
  EXPECT_EQ(desk->take()->request.node, 2);
  EXPECT_EQ(desk->take()->request.node, 3);
}

TEST(NodeRequestDesk, an_answer_for_a_dead_asker_is_not_its_successors) {
  const Shared<NodeRequestDesk> desk;
  desk->ask(request(NodeAction::DetachGracefully, 1));
  const auto old = desk->take();
  ASSERT_TRUE(old);
  desk->reset();
  EXPECT_FALSE(desk->answer(old->ticket, refused("late")));
  const auto ticket = desk->ask(request(NodeAction::Attach, 2));
  ASSERT_TRUE(ticket);
  const auto next = desk->take();
  ASSERT_TRUE(next);
  EXPECT_FALSE(desk->answer(old->ticket, refused("later")));
  EXPECT_FALSE(desk->outcome(*ticket));
  EXPECT_TRUE(desk->answer(next->ticket, refused("right")));
  EXPECT_EQ(desk->outcome(*ticket)->reason.view(), "right");
}

TEST(NodeRequestDesk, between_two_processes) {
  const Shared<NodeRequestDesk> desk;
  constexpr int kAll = 2000;
  Fork asker([&] {
    for (int i = 0; i < kAll; ++i) {
      const auto ticket = desk->ask(request(NodeAction::Attach, i));
      if (!ticket) die();
      std::optional<NodeOutcome> outcome;
      while (!(outcome = desk->outcome(*ticket))) usleep(1);
      if (outcome->reason.view() != std::to_string(i)) die();
    }
  });
  const Deadline deadline;
  for (int answered = 0; answered < kAll && !deadline.over();) {
    const auto asked = desk->take();
    if (!asked) continue;
    ASSERT_EQ(asked->request.node, answered);
    ASSERT_TRUE(desk->answer(asked->ticket, refused(std::to_string(answered).c_str())));
    ++answered;
  }
  EXPECT_TRUE(asker.ended_well());
}

} // namespace
} // namespace weir::shmem

#include "cluster/nodes/rejoin_requests.h"

#include <gtest/gtest.h>

#include <functional>

namespace weir::cluster {
namespace {

// Node 0 is the primary on timeline 2, and node 1 is a standby that does not follow it.
struct BrokenStandby {
  BrokenStandby() {
    view->count = 2;
    view->primary = 0;
    for (const int id : {0, 1}) {
      view->at(id).status = shmem::NodeStatus::Up;
      shmem::Observation& one = seen.emplace_back();
      one.belief = shmem::Belief::Up;
      one.in_recovery = static_cast<std::int8_t>(id);
      one.timeline = id == 0 ? 2 : 1;
    }
    view->at(1).exclusion = shmem::Exclusion::NotFollowing;
  }
  std::unique_ptr<shmem::NodeView> view = std::make_unique<shmem::NodeView>();
  std::vector<shmem::Observation> seen;
};

TEST(RejoinRequests, only_a_node_that_no_operator_holds_back_needs_one) {
  using It = BrokenStandby;
  const std::tuple<const char*, bool, std::function<void(It&)>> cases[] = {
      {"as it is", true, [](It&) {}},
      {"it follows", false, [](It& it) { it.view->at(1).exclusion = shmem::Exclusion::None; }},
      {"fenced", true, [](It& it) { it.view->at(1).admin = shmem::NodeAdmin::Fenced; }},
      {"detached", false, [](It& it) { it.view->at(1).admin = shmem::NodeAdmin::Detached; }},
      {"drained", false, [](It& it) { it.view->at(1).drain.stamp = 1; }},
      {"delayed", false, [](It& it) { it.seen[1].replication.apply_delay_ms = 60'000; }},
      {"paused", false, [](It& it) { it.seen[1].replication.replay_paused = true; }},
      {"a target", false, [](It& it) { it.seen[1].replication.has_recovery_target = true; }},
      {"down", false, [](It& it) { it.seen[1].belief = shmem::Belief::Down; }},
      {"another cluster", false, [](It& it) { it.seen[1].system = 7; }},
      {"no primary", false, [](It& it) { it.view->primary = -1; }},
      {"a stalled primary", false, [](It& it) { it.seen[0].storage_wait_ms = 60'000; }},
      {"replaced", true, [](It& it) { it.seen[1].in_recovery = 0; }},
      {"promoted by mistake", false, [](It& it) {
         it.seen[1].in_recovery = 0;
         it.seen[1].timeline = 3;
       }}};
  for (const auto& [name, expected, change] : cases) {
    BrokenStandby it;
    change(it);
    EXPECT_EQ(needs_rejoin(*it.view, 1, it.seen), expected) << name;
    EXPECT_FALSE(needs_rejoin(*it.view, 0, it.seen)) << name;
  }
}

} // namespace
} // namespace weir::cluster

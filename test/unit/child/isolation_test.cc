#include "child/servers/isolation.h"

#include <gtest/gtest.h>

#include <memory>

namespace weir::child {
namespace {

using shmem::Passage;

TEST(isolation, the_end_of_a_touch_is_known_beforehand) {
  shmem::WatchdogBoard board;
  board.passage = Passage::Held;
  EXPECT_EQ(passage_at(board, 5000), Passage::All) << "no watchdog is used";
  board.in_touch_until_ms = 6000;
  EXPECT_EQ(passage_at(board, 5999), Passage::All);
  EXPECT_EQ(passage_at(board, 6000), Passage::Held);
  board.passage = Passage::Reads;
  EXPECT_EQ(passage_at(board, 7000), Passage::Reads);
}

std::unique_ptr<shmem::NodeView> primary_and_standby() {
  auto view = std::make_unique<shmem::NodeView>();
  view->count = 3;
  view->primary = 0;
  for (std::size_t id = 0; id < 2; ++id) {
    view->nodes[id].status = shmem::NodeStatus::Up;
    view->nodes[id].role = id == 0 ? shmem::NodeRole::Primary : shmem::NodeRole::Standby;
  }
  return view;
}

TEST(isolation, what_is_let_through) {
  struct Row {
    Passage passage;
    bool held;
    int primary;
    bool reads;
  };
  for (const Row& row :
       {Row{Passage::All, false, 0, true}, Row{Passage::Held, true, 0, true},
        Row{Passage::Reads, false, -1, true}, Row{Passage::None, false, -1, false}}) {
    const auto view = primary_and_standby();
    let_through(*view, row.passage);
    EXPECT_EQ(view->held, row.held) << enum_name(row.passage);
    EXPECT_EQ(view->primary, row.primary) << enum_name(row.passage);
    EXPECT_EQ(view->nodes[0].usable(), row.primary == 0) << enum_name(row.passage);
    EXPECT_EQ(view->nodes[1].usable(), row.reads) << enum_name(row.passage);
    EXPECT_EQ(view->nodes[2].status, shmem::NodeStatus::Unused);
  }
}

// Nobody tells this process when the watchdog is dead.
TEST(isolation, a_child_finds_out_by_itself) {
  EventLoop loop;
  const auto mapping = shmem::Mapping::create({});
  ASSERT_TRUE(mapping);
  (*mapping)->watchdog().passage = Passage::Held;
  (*mapping)->watchdog().in_touch_until_ms = monotonic_milliseconds(monotonic_now()) + 50;
  int changes = 0;
  Isolation isolation(loop, **mapping, [&] {
    ++changes;
    loop.stop();
  });
  isolation.look();
  EXPECT_EQ(changes, 0);
  loop.run();
  EXPECT_EQ(isolation.passage(), Passage::Held);
  EXPECT_FALSE(isolation.refuses_writes());
}

// A touch that is renewed a moment too late: nobody wakes the children for that.
TEST(isolation, a_child_goes_on_by_itself) {
  EventLoop loop;
  const auto mapping = shmem::Mapping::create({});
  ASSERT_TRUE(mapping);
  (*mapping)->watchdog().passage = Passage::Held;
  (*mapping)->watchdog().in_touch_until_ms = 1;
  Isolation isolation(loop, **mapping, [&] {
    if (isolation.passage() == Passage::All) return loop.stop();
    (*mapping)->watchdog().in_touch_until_ms = monotonic_milliseconds(monotonic_now()) + 100000;
  });
  isolation.look();
  EXPECT_EQ(isolation.passage(), Passage::Held);
  loop.run();
  EXPECT_EQ(isolation.passage(), Passage::All);
}

} // namespace
} // namespace weir::child

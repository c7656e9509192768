#include "child/protocol/commit_outcome.h"

#include <gtest/gtest.h>

namespace weir::child {
namespace {

constexpr Milliseconds kSoon{10};

shmem::NodeView primary(int node, std::uint64_t first_xid = 1000) {
  shmem::NodeView view;
  view.count = 3;
  view.primary = node;
  for (std::size_t id = 0; id < 3; ++id) view.nodes[id].status = shmem::NodeStatus::Up;
  if (node >= 0) view.nodes[static_cast<std::size_t>(node)].first_xid = first_xid;
  return view;
}

TEST(CommitOutcomeTest, OnlyANewPrimaryThatHasSeenTheNumber) {
  EXPECT_EQ(whom_to_ask(primary(1), 0, 999, kSoon, false), AskOutcome::Primary);
  EXPECT_EQ(whom_to_ask(primary(1), 0, 999, kSoon, true), AskOutcome::Primary)
      << "the answer takes a moment";
  EXPECT_EQ(whom_to_ask(primary(1), 0, 1000, kSoon, false), AskOutcome::GiveUp)
      << "by now that is another transaction";
  EXPECT_EQ(whom_to_ask(primary(1, 0), 0, 1, kSoon, false), AskOutcome::GiveUp)
      << "it is not known what it had seen";
}

TEST(CommitOutcomeTest, WaitsForOne) {
  EXPECT_EQ(whom_to_ask(primary(-1), 0, 999, kSoon, false), AskOutcome::Wait);
  EXPECT_EQ(whom_to_ask(primary(-1), 0, 999, kSoon, true), AskOutcome::GiveUp);
  shmem::NodeView view = primary(1);
  view.held = true;
  EXPECT_EQ(whom_to_ask(view, 0, 999, kSoon, false), AskOutcome::Wait);
  view.held = false;
  view.nodes[1].status = shmem::NodeStatus::Suspect;
  EXPECT_EQ(whom_to_ask(view, 0, 999, kSoon, false), AskOutcome::Wait);
}

// That the lost one is the primary may be old news; if not, it was only restarted, and may give the
// number out again.
TEST(CommitOutcomeTest, TheLostServerItselfIsNotAsked) {
  EXPECT_EQ(whom_to_ask(primary(0), 0, 999, kSoon, false), AskOutcome::Wait);
  EXPECT_EQ(whom_to_ask(primary(0), 0, 999, kNewsPatience, false), AskOutcome::GiveUp);
  EXPECT_EQ(whom_to_ask(primary(0), 0, 999, kSoon, true), AskOutcome::GiveUp);
}

} // namespace
} // namespace weir::child

#include "child/protocol/commit_outcome.h"

#include <gtest/gtest.h>

namespace weir::child {
namespace {

constexpr Milliseconds kSoon{10};
constexpr CommitRecord kCommit{.xid = 999, .time_us = 5000, .timeline = 3};

shmem::NodeView primary(int node, std::uint32_t timeline = 4) {
  shmem::NodeView view;
  view.count = 3;
  view.primary = node;
  for (std::size_t id = 0; id < 3; ++id) view.nodes[id].status = shmem::NodeStatus::Up;
  if (node >= 0) view.nodes[static_cast<std::size_t>(node)].endpoint.server.timeline = timeline;
  return view;
}

TEST(CommitOutcomeTest, OnlyThePrimaryOfTheNextTimelineIsAsked) {
  EXPECT_EQ(whom_to_ask(primary(1), 0, kCommit, kSoon, false), AskOutcome::Primary);
  EXPECT_EQ(whom_to_ask(primary(1), 0, kCommit, kSoon, true), AskOutcome::Primary)
      << "the answer takes a moment";
  for (const std::uint32_t timeline : {0U, 3U, 5U})
    EXPECT_EQ(whom_to_ask(primary(1, timeline), 0, kCommit, kSoon, false), AskOutcome::GiveUp);
  EXPECT_EQ(whom_to_ask(primary(1, 1), 0, {999, 5000, 0}, kSoon, false), AskOutcome::GiveUp)
      << "the lost server's timeline is unknown";
}

TEST(CommitOutcomeTest, ACommitNeedsProofThatTheServerHasSeenTheId) {
  EXPECT_EQ(proved_status("committed", kCommit, 5000), "committed");
  EXPECT_EQ(proved_status("committed", kCommit, 4999), "");
  EXPECT_EQ(proved_status("committed", kCommit, std::nullopt), "");
  EXPECT_EQ(proved_status("committed", {999, std::nullopt, 3}, 5000), "");
  EXPECT_EQ(proved_status("aborted", kCommit, std::nullopt), "aborted");
  EXPECT_EQ(proved_status("in progress", kCommit, 5000), "");
}

TEST(CommitOutcomeTest, WaitsForOne) {
  EXPECT_EQ(whom_to_ask(primary(-1), 0, kCommit, kSoon, false), AskOutcome::Wait);
  EXPECT_EQ(whom_to_ask(primary(-1), 0, kCommit, kSoon, true), AskOutcome::GiveUp);
  shmem::NodeView view = primary(1);
  view.held = true;
  EXPECT_EQ(whom_to_ask(view, 0, kCommit, kSoon, false), AskOutcome::Wait);
  view.held = false;
  view.nodes[1].status = shmem::NodeStatus::Suspect;
  EXPECT_EQ(whom_to_ask(view, 0, kCommit, kSoon, false), AskOutcome::Wait);
}

// That the lost one is the primary may be old news; if not, it was only restarted, and may give the
// number out again.
TEST(CommitOutcomeTest, TheLostServerItselfIsNotAsked) {
  EXPECT_EQ(whom_to_ask(primary(0), 0, kCommit, kSoon, false), AskOutcome::Wait);
  EXPECT_EQ(whom_to_ask(primary(0), 0, kCommit, kNewsPatience, false), AskOutcome::GiveUp);
  EXPECT_EQ(whom_to_ask(primary(0), 0, kCommit, kSoon, true), AskOutcome::GiveUp);
}

} // namespace
} // namespace weir::child

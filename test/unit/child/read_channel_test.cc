#include <gtest/gtest.h>

#include "child/read/channel_rules.h"
#include "child/read/reply_splitter.h"
#include "test/unit/child/messages.h"

namespace weir::child {
namespace {

// Feeds the bytes in steps of that size. "W" for each whole reply, "L" for a large one, "!" at an
// invalid one.
std::string split_replies(const std::string& bytes, std::size_t step) {
  using enum ReplySplitter::Kind;
  ReplySplitter splitter;
  std::string found;
  std::size_t taken = 0;
  for (std::size_t end = 0; end < bytes.size();) {
    end = std::min(end + step, bytes.size());
    while (taken < end) {
      const auto [kind, size] = splitter.next(as_bytes(bytes).first(end).subspan(taken));
      if (kind == NeedMore) break;
      if (kind == Invalid) return found + "!";
      if (kind != LargePart) found += kind == Whole ? "W" : "L";
      taken += size;
    }
  }
  return found;
}

TEST(ReplySplitter, FindsTheSameRepliesHoweverTheBytesArrive) {
  const std::string small = msg::row() + msg::done("SELECT 1");
  // Its row looks like the end of a reply.
  std::string decoys;
  while (decoys.size() < ReplySplitter::kMaxReply) decoys += small;
  const std::string large = msg::frame('D', decoys) + msg::done("SELECT 1");
  const std::pair<std::string, std::string> cases[] = {
      {small + small, "WW"},
      {small + msg::row(), "W"},
      {msg::error("22012") + small, "WW"},
      {small + large + small, "WLW"},
      {small + msg::done("SELECT 1", 'T'), "W!"},
      {msg::frame('S', std::string("a\0b\0", 4)) + small, "!"},
      {msg::frame('G', std::string(3, '\0')), "!"}};
  for (const auto& [bytes, expected] : cases) {
    for (const std::size_t step : {1U, 7U, 4096U, 1U << 20U})
      EXPECT_EQ(split_replies(bytes, step), expected) << step;
  }
}

TEST(ChannelRules, ReadsQueueOnlyAsLongAsTheyWouldWaitAnyway) {
  EXPECT_EQ(work_budget(10, false), 20);
  EXPECT_EQ(work_budget(5000, false), kMaxWorkAheadUs);
  EXPECT_EQ(work_budget(10, true), kMaxWorkAheadUs);
  EXPECT_TRUE(has_room({.age = 0, .unanswered_work = 100, .reads = 2}, 100));
  EXPECT_FALSE(has_room({.age = 0, .unanswered_work = 101, .reads = 2}, 100));
  EXPECT_FALSE(has_room({.age = kJoinWindowUs + 1, .unanswered_work = 1, .reads = 1}, 100));
  EXPECT_FALSE(has_room({.age = 0, .unanswered_work = 1, .reads = kMaxChannelReads}, 100));
}

TEST(ChannelRules, OthersLeaveLongBeforeTheSlowReadIsCanceled) {
  EXPECT_EQ(judge_wait(7'999), Overdue::No);
  EXPECT_EQ(judge_wait(8'000), Overdue::DeclineOthers);
  EXPECT_EQ(judge_wait(100'000), Overdue::Cancel);
  EXPECT_EQ(judge_wait(3'000'000), Overdue::Close);
}

} // namespace
} // namespace weir::child

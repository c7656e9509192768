#include "cluster/nodes/primary_mark.h"

#include <gtest/gtest.h>

namespace weir::cluster {
namespace {

// Two characters for each node: its state and its timeline. P is the primary, S a standby, W
// writable, F writable and fenced, and X the same in another cluster. Lower case is down.
std::vector<PrimaryMark> marks_for(const std::string& nodes, std::uint32_t latest_chosen) {
  const auto view = std::make_unique<shmem::NodeView>();
  std::vector<shmem::Observation> seen;
  for (std::size_t at = 0; at < nodes.size(); at += 2, ++view->count) {
    const int state = std::toupper(nodes[at]);
    shmem::Observation& one = seen.emplace_back();
    one.belief = state == nodes[at] ? shmem::Belief::Up : shmem::Belief::Down;
    one.in_recovery = state == 'S' ? 1 : 0;
    one.system = state == 'X' ? 2 : 1;
    one.timeline = static_cast<std::uint32_t>(nodes[at + 1] - '0');
    if (state == 'P') view->primary = view->count;
    if (state == 'F' || state == 'X') view->at(view->count).admin = shmem::NodeAdmin::Fenced;
  }
  return wanted_marks(*view, seen, latest_chosen);
}

TEST(PrimaryMarkTest, table) {
  struct Case {
    const char* nodes;
    std::vector<PrimaryMark> marks;
    std::uint32_t latest_chosen = 0;
  };
  const std::vector<Case> cases{
      {"P1S1", {}},
      {"P2", {}},
      {"F1P2S2", {{1, true, 2}}},
      {"P1W2", {}},
      {"P1F2", {{1, false, 2}}},
      {"P1X2", {}},
      {"p1F2", {}},
      {"W1F2", {}},
      {"P1f2", {{0, true, 2}}, 2},
  };
  for (const Case& one : cases)
    EXPECT_EQ(marks_for(one.nodes, one.latest_chosen), one.marks) << one.nodes;
}

} // namespace
} // namespace weir::cluster

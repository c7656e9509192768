#include "child/admin/show_slots.h"

#include <gtest/gtest.h>

#include <limits>
#include <vector>

namespace weir::admin {
namespace {

std::vector<ProcessFacts> child_with(std::size_t clients, std::size_t servers) {
  std::vector<ProcessFacts> processes(1);
  processes[0].sessions.resize(clients);
  processes[0].backends.resize(servers);
  for (auto& backend : processes[0].backends) backend.node = 0;
  return processes;
}

TEST(ShowSlots, connections_beyond_a_limit_keep_their_rows) {
  EXPECT_EQ(show_client_slots(child_with(3, 0), 2).rows.size(), 3U);
  EXPECT_EQ(show_client_slots(child_with(3, 0), -1).rows.size(), 3U);
  EXPECT_EQ(show_server_slots(child_with(0, 3), std::vector{1, 2}).rows.size(), 5U);
}

TEST(ShowSlots, free_rows_are_bounded) {
  constexpr int kHuge = std::numeric_limits<int>::max();
  EXPECT_EQ(show_client_slots(child_with(1, 0), kHuge).rows.size(), kMaxSlotRows);
  EXPECT_EQ(show_server_slots(child_with(0, 1), std::vector{kHuge}).rows.size(), kMaxSlotRows);
}

TEST(ShowSlots, no_children_or_no_nodes) {
  EXPECT_TRUE(show_client_slots({}, 5).rows.empty());
  EXPECT_TRUE(show_server_slots({}, std::vector{5}).rows.empty());
  EXPECT_EQ(show_server_slots(child_with(0, 1), {}).rows.size(), 1U);
}

} // namespace
} // namespace weir::admin

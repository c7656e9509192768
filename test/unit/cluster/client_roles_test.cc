#include "cluster/nodes/client_roles.h"

#include <gtest/gtest.h>

#include <memory>
#include <string_view>

namespace weir::cluster {
namespace {

// One letter for each node: P writable, S standby, U unreported, o overtaken, d down, f down with
// ALWAYS_PRIMARY.
std::unique_ptr<shmem::NodeView> reported(std::string_view letters) {
  auto view = std::make_unique<shmem::NodeView>();
  for (const char letter : letters) {
    shmem::Node& node = view->nodes.at(static_cast<std::size_t>(view->count++));
    node.status = letter == 'd' || letter == 'f' ? shmem::NodeStatus::Down : shmem::NodeStatus::Up;
    node.always_primary = letter == 'f';
    if (letter == 'o') node.exclusion = shmem::Exclusion::Overtaken;
    if (letter == 'P' || letter == 'o') node.role = shmem::NodeRole::Primary;
    if (letter == 'S') node.role = shmem::NodeRole::Standby;
  }
  return view;
}

TEST(ClientRoles, chooses_the_primary) {
  struct Case {
    const char* letters;
    int last;
    bool was_writable;
    int primary;
  };
  for (const Case& row : {Case{"UUU", -1, false, 0},
                          {"SUU", 0, false, 1},
                          {"SUP", 0, false, 2},
                          {"UPS", 0, false, 0},
                          {"PPS", 1, true, 1},
                          {"SSS", 0, false, 0},
                          {"SSS", 0, true, -1},
                          {"dSU", 0, true, -1},
                          {"dSP", 0, true, 2},
                          {"odS", 1, true, -1},
                          {"fUS", 0, false, -1}}) {
    const auto view = reported(row.letters);
    view->primary = row.last;
    const Incumbent incumbent{.node = row.last, .was_writable = row.was_writable};
    EXPECT_EQ(choose_by_client_roles(*view, *view, incumbent), row.primary) << row.letters;
  }
}

TEST(ClientRoles, are_not_used_while_the_check_works_anywhere) {
  const auto old = reported("UU");
  std::vector<shmem::Observation> seen(2);
  seen[0].answer = shmem::Answer::BadCredentials;
  EXPECT_TRUE(needs_client_roles(*old, seen, true, {}));
  EXPECT_FALSE(needs_client_roles(*old, seen, true, {.awaits_checks = true}));
  seen[1].in_recovery = 0;
  EXPECT_FALSE(needs_client_roles(*old, seen, true, {}));
}

} // namespace
} // namespace weir::cluster

// The pure parts of an upgrade.
#include <gtest/gtest.h>

#include "upgrade/shared_state.h"
#include "upgrade/startup_values.h"
#include "upgrade/takeover.h"

namespace weir::upgrade {
namespace {

TEST(AssignChildren, spreads_the_clients) {
  struct Case {
    std::vector<std::uint32_t> clients;
    std::size_t children;
    std::vector<std::size_t> assigned;
  };
  const Case cases[] = {{{}, 2, {}},
                        {{5, 7}, 1, {0, 0}},
                        {{5, 7}, 2, {1, 0}},
                        {{5, 7}, 4, {1, 0}},
                        {{3, 10, 4, 2}, 2, {1, 0, 1, 1}}};
  for (const Case& one : cases) EXPECT_EQ(assign_children(one.clients, one.children), one.assigned);
}

TEST(CheckCapacity, refuses_only_to_merge_children_beyond_it) {
  Generation generation;
  generation.members = {{Member::Kind::Child, 1, -1, 600},
                        {Member::Kind::Child, 2, -1, 500},
                        {Member::Kind::Relay, 3, -1, 9000}};
  EXPECT_TRUE(check_capacity(generation, 1, 1100));
  EXPECT_FALSE(check_capacity(generation, 1, 1099));
  EXPECT_TRUE(check_capacity(generation, 2, 100));
}

TEST(StartupValues, only_the_fixed_ones_are_refused) {
  config::Config running;
  running.port = 9999;
  running.num_init_children = 2;
  const Pairs values = startup_values(running);

  config::Config next = running;
  next.num_init_children = 8;
  EXPECT_TRUE(check_startup_values(values, next));
  next.port = 6432;
  next.wd_authkey = "a secret";
  const Status refused = check_startup_values(values, next);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().message, "an upgrade cannot change port, wd_authkey");

  restore_startup_values(values, next);
  EXPECT_EQ(startup_values(next), values);
}

TEST(MissingNodes, names_a_node_that_served_and_no_longer_does) {
  const auto view = std::make_unique<shmem::NodeView>();
  view->count = 1;
  view->nodes[0].hostname.assign("db");
  view->nodes[0].port = 5432;
  const auto missing = [&](int port, bool served) {
    return missing_nodes({{"db", port, served, false, shmem::Belief::Unknown, ""}}, *view);
  };
  EXPECT_TRUE(missing(5432, true).starts_with("node 0 was in use"));
  EXPECT_EQ(missing(5432, false), "");
  EXPECT_EQ(missing(5433, true), "");
}

} // namespace
} // namespace weir::upgrade

#include "monitor/readiness.h"

#include <gtest/gtest.h>

namespace weir::monitor {
namespace {

TEST(Readiness, TheBudgetOfTheWorkingPrimaryDecides) {
  struct Case {
    const char* name;
    const char* coordination;
    const char* primary_status;
    std::int32_t primary_grant;
    bool primary_starved;
    std::int32_t standby_grant;
    bool ready;
  };
  constexpr std::array<Case, 6> kCases{{
      {"no demand yet", "follower", "up", 0, false, 0, true},
      {"clients wait", "leader", "up", 0, true, 5, false},
      {"no leader and no grant", "disconnected", "up", 0, false, 5, false},
      {"nothing on a standby", "disconnected", "up", 1, false, 0, true},
      {"failover", "disconnected", "suspect", 0, true, 1, true},
      {"failover without any grant", "disconnected", "down", 0, false, 0, false},
  }};
  for (const Case& one : kCases) {
    Snapshot now;
    now.children = 1;
    now.coordination = one.coordination;
    now.nodes.resize(2);
    now.nodes[0].primary = true;
    now.nodes[0].status = one.primary_status;
    now.nodes[1].id = 1;
    now.nodes[1].status = "up";
    now.budgets = {{.node = 0, .granted = one.primary_grant, .starved = one.primary_starved},
                   {.node = 1, .granted = one.standby_grant}};
    EXPECT_EQ(why_not_ready(now).empty(), one.ready) << one.name;
  }
}

} // namespace
} // namespace weir::monitor

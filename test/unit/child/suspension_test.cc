#include "child/suspension.h"

#include <gtest/gtest.h>

#include <vector>

namespace weir::child {
namespace {

TEST(ReturnHistory, only_a_rarely_active_client_of_a_crowded_child_is_compacted_early) {
  struct Case {
    std::vector<int> returns_after_ms;
    std::size_t idle_sessions;
    int expected_ms;
  };
  for (const Case& one : std::vector<Case>{{{}, 128, 1000},
                                           {{}, 129, 50},
                                           {{200}, 129, 50},
                                           {{200, 999}, 129, 1000},
                                           {std::vector<int>(300, 200), 129, 1000},
                                           {{200, 200, 1000}, 129, 50},
                                           {{200, 1000, 200}, 129, 50}}) {
    ReturnHistory history;
    for (const int after : one.returns_after_ms) history.on_return(Milliseconds(after));
    EXPECT_EQ(history.suspend_after(one.idle_sessions, Milliseconds(50)).count(), one.expected_ms)
        << testing::PrintToString(one.returns_after_ms) << ", " << one.idle_sessions;
  }
}

} // namespace
} // namespace weir::child

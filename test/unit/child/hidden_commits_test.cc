#include "child/state/hidden_commits.h"

#include <gtest/gtest.h>

namespace weir::child {
namespace {

TEST(HiddenCommits, AreThoseThatOnlyTheStandbyShows) {
  using Ids = std::vector<std::uint64_t>;
  struct Case {
    const char* primary;
    const char* standby;
    std::optional<Ids> hidden;
  };
  const std::vector<Case> cases = {
      {"10:10:", "10:10:", Ids{}},
      {"20:20:", "10:10:", Ids{}},                   // the standby lags
      {"10:10:", "12:12:", Ids{10, 11}},             // the primary has not completed them
      {"10:14:10,12", "10:14:10,12", Ids{}},         // both run on both servers
      {"10:14:10,12", "10:14:10", Ids{12}},          // it waits for a synchronous standby
      {"10:14:10,12", "14:14:", Ids{10, 12}},        //
      {"10:14:10,13", "10:12:10", Ids{}},            //
      {"10:5000:10", "10:5000:", Ids{}},             // the standby's xmin is still running
      {"10:5000:10,11", "10:5000:", std::nullopt},   // too old for the standby's list
      {"10:5000:10,4000", "10:5000:", Ids{4000}},    // just recent enough
      {"10:5000:10,3999", "10:5000:", std::nullopt}, //
      {"10:10:", "5000:5000:", std::nullopt},
      {"", "10:10:", std::nullopt},
      {"10:10:", "", std::nullopt},
      {"10:12:x", "10:10:", std::nullopt},
  };
  for (const Case& one : cases)
    EXPECT_EQ(hidden_commits(one.primary, one.standby), one.hidden)
        << one.primary << " " << one.standby;
}

} // namespace
} // namespace weir::child

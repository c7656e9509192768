#include "watchdog/isolation.h"

#include <gtest/gtest.h>

namespace weir::watchdog {
namespace {

using Store = std::vector<StoreMember>;
constexpr StoreMember kSilent = StoreMember::Silent;
constexpr StoreMember kGone = StoreMember::Gone;
constexpr StoreMember kThere = StoreMember::There;

TEST(isolation, nobody_decides_where_no_member_runs) {
  EXPECT_TRUE(nobody_decides({{kGone, kGone, kGone}, 3, 3}));
  EXPECT_TRUE(nobody_decides({{kGone}, 3, 2}));
  EXPECT_FALSE(nobody_decides({{}, 3, 3}));
  EXPECT_FALSE(nobody_decides({{kGone, kGone, kSilent}, 3, 3}));
  EXPECT_FALSE(nobody_decides({{kThere, kGone, kGone}, 3, 3})) << "behind a firewall";
  EXPECT_FALSE(nobody_decides({{kGone, kGone, kGone}, 3, 1})) << "behind one, with the primary";
  EXPECT_FALSE(nobody_decides({{kGone, kGone, kGone}, 2, 1}));
  EXPECT_TRUE(nobody_decides({{kThere, kGone, kGone}, 3, 3, true})) << "the first one is back";
  EXPECT_FALSE(nobody_decides({{kThere, kSilent, kGone}, 3, 3, true}));
  EXPECT_TRUE(nobody_decides({{kThere}, 3, 3, false, 0, true})) << "it is frozen";
  EXPECT_FALSE(nobody_decides({{kThere}, 3, 1, false, 0, true}));
}

TEST(isolation, table) {
  struct Row {
    const char* name;
    IsolationMode mode;
    int lost;
    Store members;
    Passage passage;
  };
  const Store cut{kThere, kSilent, kSilent};
  const Row rows[] = {
      {"in touch", IsolationMode::ReadOnly, -1, cut, Passage::All},
      {"for a moment", IsolationMode::ReadOnly, 0, cut, Passage::Held},
      {"nearly", IsolationMode::Refuse, 4999, cut, Passage::Held},
      {"for good", IsolationMode::ReadOnly, 5000, cut, Passage::Reads},
      {"for good, and nobody shall be served", IsolationMode::Refuse, 5000, cut, Passage::None},
      {"at any price", IsolationMode::Serve, 60000, cut, Passage::All},
      {"the store is down everywhere",
       IsolationMode::Refuse,
       60000,
       {kGone, kGone, kGone},
       Passage::All},
      {"this machine's member is down, and the others are out of reach",
       IsolationMode::ReadOnly,
       60000,
       {kGone, kSilent, kSilent},
       Passage::Reads},
  };
  for (const Row& row : rows)
    EXPECT_EQ(enum_name(passage(row.mode, Milliseconds(row.lost), {row.members, 3, 3})),
              enum_name(row.passage))
        << row.name;
}

} // namespace
} // namespace weir::watchdog

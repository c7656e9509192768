#include "budget/allocator.h"

#include <gtest/gtest.h>

#include <random>

namespace weir::budget {
namespace {

TEST(Allocator, Examples) {
  const Claim web{60, {30}};
  const Claim batch{90, {10, 80}};
  EXPECT_EQ(allocate(100, std::vector{web, batch}, 0), (Slots{60, 40}));
  EXPECT_EQ(allocate(100, std::vector{Claim{0, {30}}, batch}, 0), (Slots{0, 80}));
  EXPECT_EQ(allocate(20, std::vector{web, batch}, 0), (Slots{15, 5}));
  EXPECT_EQ(allocate(12, std::vector{Claim{99, {0, kNoLimit, 3}}, Claim{99}}, 0), (Slots{9, 3}));
  EXPECT_EQ(with_spare(10, {2, 1}, Slots{2, 6}), (Slots{3, 7}));
  EXPECT_EQ(next_caps(10, Slots{7, 3}, Slots{2, 6}), (Slots{4, 3}));
}

TEST(Allocator, MoreClaimsThanSlotsTakeTurns) {
  Slots served(10, 0);
  for (std::uint64_t turn = 0; turn < 10; ++turn) {
    const Slots given = divide(3, Slots(10, 5), turn);
    for (std::size_t i = 0; i < given.size(); ++i) served[i] += given[i];
  }
  EXPECT_EQ(served, Slots(10, 3));
}

void expect_fair(const std::vector<Claim>& claims, const Slots& given) {
  const auto extra = [&](std::size_t i) {
    return given[i] - std::min(claims[i].policy.guarantee, claims[i].demand);
  };
  for (std::size_t poor = 0; poor < claims.size(); ++poor) {
    ASSERT_GE(extra(poor), 0);
    if (given[poor] == std::min(claims[poor].demand, claims[poor].policy.limit)) continue;
    // Up to rounding, nobody has more for its weight than one that wants more.
    for (std::size_t rich = 0; rich < claims.size(); ++rich)
      ASSERT_LE((extra(rich) - 1) * claims[poor].policy.weight,
                (extra(poor) + 1) * claims[rich].policy.weight);
  }
}

TEST(Allocator, SeededProperties) {
  std::mt19937 random(23); // NOLINT(cert-msc32-c,cert-msc51-cpp)
  const auto below = [&random](int end) {
    return static_cast<std::int32_t>(random() % static_cast<unsigned>(end));
  };
  for (int round = 0; round < 3000; ++round) {
    std::vector<Claim> claims(static_cast<std::size_t>(below(12)));
    std::int32_t wanted = 0;
    std::int32_t guaranteed = 0;
    for (Claim& claim : claims) {
      claim = {below(60), {below(3) * below(12), kNoLimit, 1 + below(5)}};
      if (below(3) == 0) claim.policy.limit = claim.policy.guarantee + below(20);
      wanted += std::min(claim.demand, claim.policy.limit);
      guaranteed += std::min(claim.demand, claim.policy.guarantee);
    }
    const std::int32_t slots = below(200);
    const Slots given = allocate(slots, claims, random());
    ASSERT_EQ(total(given), std::min(slots, wanted)) << round;
    for (std::size_t i = 0; i < claims.size(); ++i)
      ASSERT_LE(given[i], std::min(claims[i].demand, claims[i].policy.limit)) << round;
    if (guaranteed <= slots) expect_fair(claims, given);
  }
}

} // namespace
} // namespace weir::budget

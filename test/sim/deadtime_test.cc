// wd_heartbeat_deadtime delays a takeover, and breaks no invariant if members disagree on it.
#include <gtest/gtest.h>

#include <cstdint>

#include "test/sim/seeds.h"
#include "test/sim/watchdog_world.h"

namespace weir::sim {
namespace {

#ifdef __OPTIMIZE__
constexpr std::uint64_t kDeadtimeSeeds = 400;
#else
constexpr std::uint64_t kDeadtimeSeeds = 6;
#endif

WorldPlan plan_with_members(int members) {
  WorldPlan plan;
  plan.machines = members;
  plan.rules.pair = members == 2;
  return plan;
}

TEST(deadtime, members_with_different_values_never_overlap) {
  for (std::uint64_t seed = seed_offset() + 1; seed <= seed_offset() + kDeadtimeSeeds; ++seed) {
    WorldPlan plan = plan_with_members(2 + static_cast<int>(seed % 2));
    // A member without a grace has the times of the earlier releases.
    const int slow = static_cast<int>(seed / 2) % plan.machines;
    plan.graces[slow] = Milliseconds(12000);
    if (seed % 3 == 0) plan.graces[(slow + 1) % plan.machines] = Milliseconds(4000);
    plan.calm += 2 * plan.graces[slow];
    ASSERT_EQ(World(seed, plan).run(), "") << "seed " << seed;
  }
}

TEST(deadtime, members_with_stretched_rights_never_overlap) {
  for (std::uint64_t seed = seed_offset() + 1; seed <= seed_offset() + kDeadtimeSeeds; ++seed) {
    WorldPlan plan = plan_with_members(2 + static_cast<int>(seed % 2));
    plan.times.grace = Milliseconds(7000);
    if (seed % 3 == 0) plan.graces[0] = Milliseconds(14000);
    plan.calm += 4 * plan.times.grace;
    ASSERT_EQ(World(seed, plan).run(), "") << "seed " << seed;
  }
}

TEST(deadtime, a_silent_holder_is_replaced_after_it_and_a_stopped_one_at_once) {
  for (const int members : {2, 3}) {
    SCOPED_TRACE(members);
    WorldPlan plan = plan_with_members(members);
    plan.times.grace = Milliseconds(5000);
    for (const World::Fault fault : {World::Fault::Freeze, World::Fault::PowerOff}) {
      const auto outage = World(1, plan).outage_after(fault).count();
      EXPECT_GT(outage, 7000);
      EXPECT_LT(outage, 9000);
    }
    EXPECT_LT(World(1, plan).outage_after(World::Fault::Stop).count(), 1000);
  }
}

TEST(deadtime, members_that_start_together_have_the_vip_within_four_seconds) {
  for (const int members : {2, 3}) {
    WorldPlan plan = plan_with_members(members);
    plan.times.grace = Milliseconds(27000);
    EXPECT_LT(World(1, plan).time_to_first_holder().count(), 4000) << members << " members";
  }
}

} // namespace
} // namespace weir::sim

// Whole clusters under virtual time (test/sim/watchdog_world.h). A seed that fails tells its story
// with WEIR_SIM_SEED=seed.
#include <gtest/gtest.h>

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>

#include "test/sim/seeds.h"
#include "test/sim/watchdog_world.h"

namespace weir::sim {
namespace {

constexpr std::uint64_t kShards = 4;
#ifdef __OPTIMIZE__
constexpr std::uint64_t kSeeds = 1000;
#else
constexpr std::uint64_t kSeeds = 35; // every plan of plan_of()
#endif

class Simulation : public testing::TestWithParam<std::uint64_t> {};

WorldPlan pair_plan() {
  WorldPlan plan;
  plan.machines = 2;
  plan.rules.pair = true;
  return plan;
}

WorldPlan plan_of(std::uint64_t seed) {
  WorldPlan plan;
  if (seed % 5 == 1) plan.machines = 2;
  if (seed % 5 == 2) plan.machines = 5;
  if (seed % 5 >= 3) plan = pair_plan();
  if (seed % 7 == 3) plan.rules.consensus = false;
  return plan;
}

TEST_P(Simulation, holds) {
  for (std::uint64_t number = GetParam(); number <= kSeeds; number += kShards) {
    const std::uint64_t seed = number + seed_offset();
    World world(seed, plan_of(seed));
    ASSERT_EQ(world.run(), "") << "seed " << seed;
  }
}
INSTANTIATE_TEST_SUITE_P(seeds, Simulation, testing::Range<std::uint64_t>(1, kShards + 1));

TEST(simulation, tells_a_story) {
  const char* seed = std::getenv("WEIR_SIM_SEED");
  if (seed == nullptr) seed = "1";
  World world(std::strtoull(seed, nullptr, 10), plan_of(std::strtoull(seed, nullptr, 10)));
  const std::string wrong = world.run();
  for (const std::string& line : world.story()) std::printf("%s\n", line.c_str());
  EXPECT_FALSE(world.story().empty());
  EXPECT_EQ(wrong, "");
}

TEST(simulation, the_vip_is_back_in_time_after_any_single_fault) {
  using enum World::Fault;
  constexpr std::uint64_t kRuns = kSeeds / 30;
  for (std::uint64_t seed = 1; seed <= kRuns; ++seed) {
    for (const WorldPlan& plan : {WorldPlan{}, pair_plan()}) {
      const auto outage = [&](World::Fault fault) {
        return World(seed, plan).outage_after(fault).count();
      };
      SCOPED_TRACE(testing::Message() << plan.machines << " members, seed " << seed);
      for (const World::Fault fault : {Crash, PowerOff, Freeze, Cut})
        EXPECT_LT(outage(fault), 4000);
      EXPECT_LT(outage(Stop), 1000);
      EXPECT_LT(outage(StoreDown), 200);
    }
  }
}

#ifdef __OPTIMIZE__ // these need hundreds of seeds
// The first of the seeds at which PLAN goes wrong in that way; 0: at none of 300.
std::uint64_t first_failure(const WorldPlan& plan, const std::string& symptom = "WRONG") {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    if (World world(seed, plan); world.run().find(symptom) != std::string::npos) return seed;
  }
  return 0;
}

// What must be found if the rules are broken: else the seeds above prove nothing.
TEST(simulation, finds_a_leader_that_believes_in_its_lease_for_too_long) {
  WorldPlan plan;
  const Milliseconds too_long(3000);
  plan.times.margin -= too_long;
  plan.times.renewal_window += too_long;
  plan.times.address_life -= too_long; // the others do not know of it
  EXPECT_NE(first_failure(plan), 0U);
}

TEST(simulation, finds_a_successor_that_does_not_wait_for_the_address) {
  for (WorldPlan plan : {WorldPlan{}, pair_plan()}) {
    plan.times.ttl = Milliseconds(2000);
    plan.times.address_life = Milliseconds(0);
    EXPECT_NE(first_failure(plan), 0U) << plan.machines;
  }
}

TEST(simulation, finds_a_member_of_a_pair_that_promotes_alone) {
  WorldPlan plan = pair_plan();
  plan.lone_promoter = true;
  EXPECT_NE(first_failure(plan, "clients write"), 0U);
}

TEST(simulation, finds_a_promotion_that_others_do_not_know_of) {
  WorldPlan plan;
  plan.hasty = true;
  EXPECT_NE(first_failure(plan), 0U);
}
#endif

} // namespace
} // namespace weir::sim

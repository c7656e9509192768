#include "budget/starvation.h"

#include <gtest/gtest.h>

#include "budget/fallback_grant.h"
#include "budget/pool_plan.h"
#include "common/config/pgbouncer.h"

namespace weir::budget {
namespace {

config::Config web_and_batch() {
  config::Config config = config::default_config(config::Dialect::Native);
  config.settings.tenants["web"].guarantee = 12;
  config.settings.tenants["batch"].limit = 16;
  return config;
}

ProxyState using_tenants(std::vector<TenantUse> use) {
  return {Report{0, std::move(use), {}}, {}, true};
}

// The grants of the proxies a, b and c.
Slots granted(std::int32_t budget, const Proxies& proxies) {
  Slots slots;
  for (const auto& [id, grant] :
       plan_grants(web_and_batch(), proxies, {{0, budget, {{"a", 0}, {"b", 0}, {"c", 0}}}}, 0))
    slots.push_back(grant.slots_on(0));
  return slots;
}

TEST(SmallestGrant, EveryProxyKeepsOneSlot) {
  const ProxyState web = using_tenants({{"web", 0, 12, 0}});
  const ProxyState batch = using_tenants({{"batch", 0, 50, 0}});
  const ProxyState idle = using_tenants({});
  EXPECT_EQ(granted(20, {{"a", web}, {"b", batch}, {"c", idle}}), (Slots{12, 7, 1}));
  EXPECT_EQ(granted(10, {{"a", web}, {"b", batch}, {"c", idle}}), (Slots{8, 1, 1}));
  EXPECT_EQ(granted(10, {{"a", web}, {"b", idle}}), (Slots{8, 1})) << "c is cut off from etcd";
  EXPECT_EQ(granted(2, {{"a", idle}, {"b", idle}, {"c", web}}), (Slots{0, 0, 2}));
}

TEST(SmallestGrant, AnUnusedTenantGetsPartOfItsLimit) {
  std::vector<TenantUse> unused;
  add_unused_tenants(web_and_batch(), std::vector{0}, unused);
  const Proxies proxies{{"a", using_tenants({{"batch", 0, 3, 15}})}, {"b", using_tenants(unused)}};
  const auto grants = plan_grants(web_and_batch(), proxies, {{0, 20, {{"a", 19}, {"b", 1}}}}, 0);
  EXPECT_EQ(grants.at("a").tenants.at(0).cap, 15);
  EXPECT_EQ(grants.at("b").tenants.at(0).cap, 1);
}

TEST(SmallestGrant, TheUnusedTenantsOfAReportAreBounded) {
  config::Config config = web_and_batch();
  for (int i = 0; i < 200; ++i) config.settings.tenants[std::to_string(i)].limit = 1;
  std::vector<TenantUse> uses{{"batch", 0, 1, 1}};
  add_unused_tenants(config, std::vector{0, 1}, uses);
  EXPECT_EQ(uses.size(), 1 + kMaxUnusedTenants);
}

TEST(FallbackGrant, Slots) {
  struct Case {
    const char* name;
    std::int32_t last;
    std::int32_t demand;
    std::map<std::string, std::int32_t> claims;
    std::int32_t expected;
  };
  const std::vector<Case> cases{
      {"idle", 0, 0, {{"me", 0}}, 1},
      {"alone", 1, 50, {{"me", 1}}, 20},
      {"up to an equal part", 1, 50, {{"me", 1}, {"other", 2}}, 10},
      {"only what is free", 1, 50, {{"me", 1}, {"other", 17}}, 3},
      {"keeps the last grant", 15, 0, {{"me", 15}, {"other", 5}}, 15},
      {"yields to a new proxy", 20, 50, {{"me", 20}, {"other", 0}}, 19},
  };
  for (const Case& one : cases) {
    const std::vector<NodeState> nodes{{0, 20, one.claims}};
    const std::vector<TenantUse> uses{{"web", 0, one.demand, 0}};
    EXPECT_EQ(fallback_grant(web_and_batch(), {{one.last}, {}}, "me", nodes, uses).slots_on(0),
              one.expected)
        << one.name;
  }
}

TEST(FallbackGrant, TenantLimits) {
  const std::vector<TenantUse> uses{{"batch", 0, 5, 0}};
  const auto cap = [&](std::vector<TenantGrant> last, std::map<std::string, std::int32_t> claims) {
    const std::vector<NodeState> nodes{{0, 20, std::move(claims)}};
    return fallback_grant(web_and_batch(), {{5}, std::move(last)}, "me", nodes, uses)
        .tenants.at(0)
        .cap;
  };
  EXPECT_EQ(cap({{"batch", 0, 0, 0}}, {{"me", 5}}), 16);
  EXPECT_EQ(cap({{"batch", 0, 0, 0}}, {{"me", 5}, {"other", 15}}), 0);
  EXPECT_EQ(cap({}, {{"me", 5}, {"other", 15}}), 1);
}

TEST(Starvation, NeedsALastingWaitAndEndsWithAGrantOrWithoutClients) {
  Starvation starvation;
  starvation.observe(0, true, 20'000);
  starvation.observe(0, false, 25'000);
  EXPECT_FALSE(starvation.starved());
  starvation.observe(0, true, 26'000);
  starvation.observe(0, false, 30'000);
  EXPECT_TRUE(starvation.starved());
  Starvation granted_again = starvation;
  granted_again.observe(1, true, 30'100);
  EXPECT_FALSE(granted_again.starved());
  starvation.observe(0, false, 26'001 + Starvation::kForgetMs);
  EXPECT_FALSE(starvation.starved());
}

} // namespace
} // namespace weir::budget

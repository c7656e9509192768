#include <gtest/gtest.h>

#include "budget/pool_plan.h"
#include "budget/slot_claim.h"
#include "common/config/loader.h"

namespace weir::budget {
namespace {

config::Config example() {
  return *config::load_with({"/c/a.conf", {}, {}}, [](const std::string&) -> Result<std::string> {
            return "[tenants]\nweb = user=web guarantee=30\nbatch = user=worker guarantee=10 limit=80";
          }).config;
}

ProxyState reporting(std::vector<TenantUse> use) {
  return {Report{0, std::move(use), {}}, {}, true};
}

TEST(GrantPlan, TenantsAreFairOverAllProxies) {
  const Proxies proxies{{"a", reporting({{"web", 0, 60, 0}, {"batch", 0, 10, 0}})},
                        {"b", reporting({{"batch", 0, 80, 0}})}};
  const auto grants = plan_grants(example(), proxies, {{0, 100, {{"a", 0}, {"b", 0}}}}, 0);
  EXPECT_EQ(grants.at("a").slots, Slots{70});
  EXPECT_EQ(grants.at("b").slots, Slots{30});
  EXPECT_EQ(decode_grant(encode(grants.at("a"))), grants.at("a"));
  EXPECT_EQ(decode_report(encode(*proxies.at("a").report)), proxies.at("a").report);
}

TEST(GrantPlan, AProxyThatIsCutOffKeepsItsClaimAndItsPartOfALimit) {
  const Proxies proxies{{"a", reporting({{"batch", 0, 90, 0}})},
                        {"cut", {std::nullopt, {{20}, {{"batch", 0, 20, 50, 50}}}, false}}};
  const auto grants = plan_grants(example(), proxies, {{0, 100, {{"a", 0}, {"cut", 20}}}}, 0);
  EXPECT_FALSE(grants.contains("cut"));
  EXPECT_EQ(grants.at("a").slots, Slots{80});
  EXPECT_EQ(grants.at("a").tenants.at(0).cap, 30);
}

TEST(PoolPlan, ALentGuaranteeIsRecalled) {
  const std::vector<ledger::PoolUse> pools{{0, 1, "d", "web", 0, 0, 0, 0, 25, 0},
                                           {1, 2, "d", "other", 0, 50, 50, 50, 40, 0}};
  for (const bool has_leader : {true, false}) {
    const auto plans =
        plan_pools(example(), pools, {{50}, {{"web", 0, 25}, {"other/d", 0, 25}}}, has_leader, 0);
    EXPECT_EQ(std::tuple(plans[0].share, plans[0].recall, plans[1].recall), std::tuple(25, 0, 25));
  }
}

TEST(SlotClaim, OfTwoThatRaceAtLeastOneBacksOff) {
  SlotClaim a("a");
  SlotClaim b("b");
  for (std::int64_t now = 1000; now < 5000; now += 100) {
    if (now == 4000) {
      a.set_target(8);
      b.set_target(8);
    }
    const ServerSight sight{100, 0, {a.announce(0, {}), b.announce(0, {})}};
    a.saw(sight, now, now, 10);
    b.saw(sight, now, now, 10);
    ASSERT_LE(a.grant().slots + b.grant().slots, 10) << now;
  }
  EXPECT_GT(a.grant().slots + b.grant().slots, 0);
  EXPECT_EQ(parse_presence(application_name({"a", 1, 2, {3}})), (Presence{"a", 1, 2, {3}}));
}

TEST(SlotClaim, OnlyTheUsualServiceConnectionsAndTwoBurstsAreReserved) {
  const Presence current{.proxy = "a", .service = {10, 3, 6}};
  const Presence departed{.proxy = "c", .slots = 3};
  EXPECT_EQ(parse_presence(application_name(current)), current);
  struct Case {
    std::size_t count;
    std::vector<Presence> others;
    std::int32_t open;
    std::int32_t reserved;
  };
  for (const Case& one : std::vector<Case>{{1, {}, 2, 10},
                                           {1, {}, 9, 10},
                                           {2, {}, 6, 18},
                                           {10, {}, 20, 42},
                                           {10, {}, 39, 42},
                                           {10, {}, 45, 48},
                                           {10, {departed}, 30, 42},
                                           {10, {}, 150, 100}}) { // others use the same name
    std::vector<Presence> proxies = one.others;
    proxies.insert(proxies.end(), one.count, current);
    EXPECT_EQ(service_slots(proxies, one.open), one.reserved) << one.count << ", " << one.open;
  }
}

TEST(SlotClaim, AShortageNamesItsCause) {
  const auto shortage = [](std::int32_t slots, std::int32_t cap, std::int32_t claimed) {
    constexpr ServiceNeed kNeed{10, 3, 6};
    SlotClaim claim("a");
    for (std::int64_t now = 1000; now < 4000; now += 100) {
      const Presence other{"b", claimed, claimed, kNeed};
      claim.saw({slots, claimed + 5, {claim.announce(0, kNeed), other}, {}, 6}, now, now, cap);
    }
    return claim.shortage();
  };
  EXPECT_EQ(shortage(100, 4, 1), "the leader has granted it none of 3 free connections");
  EXPECT_TRUE(shortage(100, 4, 4).starts_with("the other proxies have 4 of its 4 connections"));
  EXPECT_EQ(shortage(100, 1, 1), "connection_budget is 1 for 2 proxies");
  EXPECT_EQ(shortage(24, kNoLimit, 1),
            "the budget is 1 for 2 proxies, because their service connections take 18 of the "
            "server's 24 slots, and other clients take 5");
}

TEST(SlotClaim, AProxyMayHaveRaisedItsClaimJustBeforeItDied) {
  SlotClaim claim("a");
  for (std::int64_t now = 1000; now < 9000; now += 100) {
    ServerSight sight{100, 0, {claim.announce(0, {})}};
    if (now < 5000) sight.proxies.push_back({"b"});
    if (now == 5000) claim.set_target(10);
    claim.saw(sight, now, now, 10);
    ASSERT_TRUE(now > 5000 + kClaimLeaseMs || claim.grant().slots == 0) << now;
  }
  EXPECT_EQ(claim.grant().slots, 10);
}

// A proxy with a claim of 7 out of 10 has vanished at 6000 ms.
class DeadProxy : public testing::Test {
protected:
  DeadProxy() {
    claim.set_target(10);
    EXPECT_EQ(watch({}, {{"b", 7, 7, {}, "host"}}), 3);
  }
  // The sessions have times in place of ages.
  std::int32_t watch(const std::vector<ServerSession>& sessions,
                     std::vector<Presence> proxies = {}) {
    proxies.emplace_back();
    for (const std::int64_t end = now + 5000; now < end; now += 100) {
      proxies.back() = claim.announce(0, {});
      ServerSight sight{100, 9, proxies};
      for (const auto& [address, statement, transaction] : sessions) {
        if (claim.needs_sessions() && statement <= now)
          sight.sessions.push_back(
              {address, now - statement, transaction < 0 ? -1 : now - transaction});
      }
      claim.saw(sight, now, now, 10);
    }
    return claim.grant().slots;
  }
  SlotClaim claim{"a"};
  std::int64_t now = 1000;
};

TEST_F(DeadProxy, ItsTransactionsCountUntilTheyEnd) {
  const ServerSession old{"host", 5000, 5000};
  const ServerSession idle{"host", 5000, -1};
  EXPECT_EQ(watch({old, old, idle, {"host", 8000, 8000}, {"other", 5000, 5000}}), 8);
  EXPECT_EQ(watch({old, idle, {"host", 8000, 8000}}), 9);
  EXPECT_EQ(watch({idle, {"host", 8000, 8000}}), 10);
  EXPECT_FALSE(claim.needs_sessions());
}

TEST_F(DeadProxy, IdleConnectionsCountWhileItsMachineIsSilent) {
  const ServerSession idle{"host", 5000, -1};
  EXPECT_EQ(watch({idle, idle, idle, idle, {"other", 7000, -1}}), 6);
  EXPECT_EQ(watch({idle, {"other", 12'000, -1}}), 9);
  EXPECT_EQ(watch({}), 10);
}

} // namespace
} // namespace weir::budget

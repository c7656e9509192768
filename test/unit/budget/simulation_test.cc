// 200 proxies and 30,000 tenants, with crashes and partitions. The real SlotClaim and plan_grants()
// run against a model of the server and of etcd. Each proxy opens all that it may.
#include <gtest/gtest.h>

#include <random>

#include "budget/slot_claim.h"
#include "common/config/pgbouncer.h"

namespace weir::budget {
namespace {

constexpr int kProxies = 200;
constexpr int kTenants = 30'000;
constexpr std::int32_t kBudget = 3000;
constexpr std::int32_t kOpenService = 3; // of each proxy
constexpr ServiceNeed kNeed{10, kOpenService, 6};
constexpr std::int32_t kLimit = 40; // of tenant 0, which all proxies use
constexpr std::int64_t kStepMs = 500;

struct Proxy {
  enum class Fault { None, NoEtcd, NoServer, Frozen };
  explicit Proxy(std::string name) : id(std::move(name)), claim(id) {}
  std::string id;
  SlotClaim claim;
  Fault fault = Fault::None;
  std::int32_t open = 0;
  std::int32_t limited_cap = 0;
};

class Simulation {
public:
  Simulation(std::int32_t server_slots, std::int32_t cap) : server_slots_(server_slots), cap_(cap) {
    config_.settings.tenants["t0"].limit = kLimit;
    config_.settings.tenants["t0"].guarantee = kLimit;
    for (int i = 0; i < kProxies; ++i) proxies_.emplace_back(std::to_string(i));
  }

  void step(bool faults) {
    now_ += kStepMs;
    for (std::size_t i = 0; i < proxies_.size(); ++i) {
      Proxy& proxy = proxies_[i];
      if (!faults || random_() % 8 == 0) proxy.fault = Proxy::Fault::None;
      if (faults && random_() % 60 == 0) proxy.fault = static_cast<Proxy::Fault>(random_() % 4);
      if (faults && random_() % 200 == 0) crash(proxy);
      run(proxy, i);
    }
    if (!faults || random_() % 3 != 0) lead(proxies_[random_() % kProxies]);
  }

  std::int32_t sum(std::int32_t Proxy::*field) const {
    std::int32_t all = 0;
    for (const Proxy& proxy : proxies_) all += proxy.*field;
    return all;
  }

private:
  void crash(Proxy& proxy) {
    sessions_.erase(proxy.id);
    store_[proxy.id].report.reset();
    proxy = Proxy(proxy.id + "x");
  }

  void run(Proxy& proxy, std::size_t index) {
    using enum Proxy::Fault;
    const bool has_etcd = proxy.fault == None || proxy.fault == NoServer;
    has_etcd ? exchange(proxy, index) : store_[proxy.id].report.reset();
    if (proxy.fault == Frozen) return;
    const ledger::NodeGrant grant = proxy.claim.grant();
    if (now_ < grant.until_ms) proxy.open = grant.slots;
    if (proxy.fault == NoServer) {
      proxy.open = 0;
      sessions_.erase(proxy.id);
      return proxy.claim.lost();
    }
    sessions_[proxy.id] = proxy.claim.announce(proxy.open, kNeed);
    ServerSight sight{server_slots_, sum(&Proxy::open), {}, {}, kProxies * kOpenService};
    for (const auto& [id, presence] : sessions_) sight.proxies.push_back(presence);
    proxy.claim.saw(sight, now_, now_, cap_);
  }

  void exchange(Proxy& proxy, std::size_t index) {
    ProxyState& stored = store_[proxy.id];
    proxy.claim.set_target(stored.grant.slots_on(0));
    const auto limited = std::ranges::find(stored.grant.tenants, "t0", &TenantGrant::tenant);
    proxy.limited_cap = limited != stored.grant.tenants.end() ? limited->cap : 0;
    stored.applied = true;
    stored.report =
        Report{0, {{"t0", 0, static_cast<std::int32_t>(random_() % 3), proxy.limited_cap}}, {}};
    for (std::size_t tenant = index + 1; tenant <= kTenants; tenant += kProxies)
      stored.report->tenants.push_back({"t" + std::to_string(tenant), 0, 1, 0});
  }

  void lead(const Proxy& leader) {
    const auto node = leader.claim.state(0, now_);
    if (!node || leader.fault != Proxy::Fault::None) return;
    for (auto& [id, grant] : plan_grants(config_, store_, {*node}, 0)) {
      store_[id].applied = store_[id].grant == grant;
      store_[id].grant = std::move(grant);
    }
    std::erase_if(store_, [&](const auto& one) {
      return !one.second.report && !node->claims.contains(one.first);
    });
  }

  std::int32_t server_slots_;
  std::int32_t cap_;
  config::Config config_ = config::default_config(config::Dialect::Native);
  std::mt19937 random_{2300}; // NOLINT(cert-msc32-c,cert-msc51-cpp)
  std::int64_t now_ = 10'000;
  std::vector<Proxy> proxies_;
  std::map<std::string, Presence> sessions_;
  Proxies store_;
};

void expect_budget_holds(Simulation simulation) {
  for (int step = 0; step < 48; ++step) {
    simulation.step(step >= 10 && step < 34);
    ASSERT_LE(simulation.sum(&Proxy::open), kBudget) << step;
    ASSERT_LE(simulation.sum(&Proxy::limited_cap), kLimit) << step;
  }
  EXPECT_GE(simulation.sum(&Proxy::open), kBudget * 95 / 100);
}

TEST(BudgetSimulation, NoFaultExceedsTheBudgetAndItIsUsedAgainAfterwards) {
  expect_budget_holds({kMaxSlots, kBudget});
}

TEST(BudgetSimulation, TheAutomaticBudgetLeavesTheOpenServiceConnections) {
  expect_budget_holds({kBudget + kProxies * kOpenService + 2 * kNeed.burst, kNoLimit});
}

} // namespace
} // namespace weir::budget

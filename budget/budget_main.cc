#include "budget/budget_main.h"

#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <map>
#include <set>

#include "budget/board.h"
#include "budget/pool_plan.h"
#include "budget/role_limits.h"
#include "budget/shared_budget.h"
#include "budget/starvation.h"
#include "common/base/log.h"
#include "common/config/log_settings.h"
#include "common/config/topology.h"
#include "common/ledger/listener_budget.h"
#include "common/pgclient/service_login.h"
#include "common/security/reload.h"
#include "common/shmem/mapping.h"
#include "upgrade/link/follower.h"
#include "watchdog/settings.h"

namespace weir::budget {
namespace {

class BudgetProcess final : public process::Role, private upgrade::Follower::Process {
public:
  explicit BudgetProcess(process::RoleContext& context)
      : context_(context), config_(context.config) {}

  EventLoop& loop() override { return loop_; }

  Status start() override {
    log::configure(config::log_settings(*config_));
    Status started = adopt({config_, context_.security});
    if (started && config::shares_budget(*config_)) started = join();
    if (!started) {
      started.error().message.insert(0, "budget: ");
      return started;
    }
    const Wake& wake = context_.wakes->at(process::RoleContext::kBudgetWake);
    on_wake_.watch_read(loop_, wake.fd(), [this, &wake] {
      wake.drain();
      tick_soon(Milliseconds(2));
    });
    tick_.set(loop_, [this] { tick(); });
    if (context_.mapping->status().config_generation != context_.config_generation) reload();
    tick();
    return {};
  }

private:
  void watch_signals() override {
    on_hup_.watch(loop_, SIGHUP, [this] { reload(); });
  }

  Status adopt(const security::Reloaded& next) {
    auto tls = security::LibpqTls::create(*next.security);
    if (!tls) return fail(tls.error());
    credentials_ = {next.security, *std::move(tls), security::TokenSource::of(context_)};
    config_ = next.config;
    guaranteed_ = 0;
    for (const auto& [name, line] : config_->settings.tenants)
      guaranteed_ += line.guarantee.value_or(0);
    return {};
  }

  Status join() {
    auto settings = watchdog::client_settings(*config_, context_.pgweir_id);
    auto store =
        settings ? etcd::EtcdClient::make(loop_, *std::move(settings)) : fail(settings.error());
    if (!store) return fail(store.error());
    // The id must survive a restart of this process, because the children's connections do.
    const std::string id = fmt::format("{:x}", context_.mapping->status().instance_id.load());
    shared_ = std::make_unique<SharedBudget>(loop_, *std::move(store), *config_, id,
                                             [this] { tick_soon(Milliseconds(20)); });
    const auto carried =
        context_.predecessor != nullptr ? context_.predecessor->as<CarriedBudget>() : std::nullopt;
    if (carried) shared_->restore(*carried);
    has_grant_ = carried.has_value();
    return {};
  }

  void obey(upgrade::Packet order) override {
    if (order.word != upgrade::Word::Leave) return;
    const CarriedBudget carried = shared_ ? shared_->save() : CarriedBudget{};
    follower_.parent().send(upgrade::Word::State, upgrade::encoded(carried), {}, kStoreLimit);
    ::_exit(0);
  }

  void reload() {
    const auto reloaded = security::reload(*context_.reloads, *config_, *credentials_.settings);
    const Status adopted = reloaded ? adopt(*reloaded) : fail(reloaded.error());
    if (!adopted) return log::error("reload failed: {}", adopted.error().one_line());
    log::configure(config::log_settings(*config_));
    overcommitted_.clear();
    tick();
  }

  void tick_soon(Milliseconds after_last) {
    const Monotonic due = std::max(ticked_at_ + after_last, monotonic_now());
    if (due < next_tick_) tick_.arm((next_tick_ = due) - monotonic_now());
  }

  // Without tenants or other proxies the plan is only shown, and the ledger's own rules apply.
  void tick() {
    const bool planned = config::plans_budget(*config_);
    const Milliseconds period(planned ? 100 : 1000);
    ticked_at_ = monotonic_now();
    next_tick_ = ticked_at_ + period;
    tick_.arm(period);
    ++context_.mapping->status().budget_beat;
    const auto pools = context_.ledger->usage(monotonic_milliseconds(ticked_at_));
    if (!pools) return tick_soon(Milliseconds(2));
    // A slot passes several steps between two proxies, and each takes a tick.
    if (shared_ &&
        std::ranges::any_of(*pools, [](const ledger::PoolUse& pool) { return pool.waiting > 0; }))
      tick_soon(period / 2);
    if (shared_ && !std::exchange(has_grant_, true)) assume_last_grant(*pools);
    read_nodes();
    const auto is_unused = [](const ledger::PoolUse& pool) {
      return pool.held + pool.waiting == 0;
    };
    if (config_->connect_on_demand && std::ranges::all_of(*pools, is_unused)) idle_at_ = ticked_at_;
    const auto turn = static_cast<std::uint64_t>(monotonic_milliseconds(ticked_at_) / 1000);
    std::vector<TenantUse> use = tenant_use(*config_, *pools);
    shared_ ? exchange(std::move(use), turn) : decide_alone(std::move(use), turn);
    const std::vector<ledger::PoolPlan> plans =
        plan_pools(*config_, *pools, shared_ ? shared_->grant() : own_.grant,
                   !shared_ || shared_->has_leader(), turn);
    apply(plans, planned);
    publish(*pools, plans);
  }

  bool is_idle() const { return idle_at_ == ticked_at_; }

  // etcd may be down when this process is replaced.
  void assume_last_grant(std::span<const ledger::PoolUse> pools) {
    const auto board = std::make_unique<shmem::BudgetBoard>();
    context_.mapping->budget().read(*board);
    shared_->assume(last_grant(*config_, *board, pools));
  }

  void read_nodes() {
    if (context_.mapping->node_table().epoch() != view_.epoch)
      context_.mapping->node_table().read(view_);
    nodes_.clear();
    for (int id = 0; id < view_.count && id < std::ssize(config_->backends); ++id) {
      if (view_.nodes.at(static_cast<std::size_t>(id)).port != 0) nodes_.push_back(id);
    }
  }

  shmem::Observation observation(int node) const {
    shmem::Observation seen;
    context_.mapping->observations().read(node, seen);
    return seen;
  }

  std::int32_t own_budget(int node) const {
    return ledger::node_budget(*config_, observation(node), node == view_.primary,
                               context_.ledger->listeners());
  }

  void exchange(std::vector<TenantUse> use, std::uint64_t turn) {
    if (is_idle()) {
      shared_->withdraw();
      return roles_.resign();
    }
    shared_->keep_nodes(nodes_);
    add_unused_tenants(*config_, nodes_, use);
    shared_->exchange(config_, std::move(use), turn,
                      [this](const Proxies& proxies) { enforce(proxies); });
    if (!shared_->leads()) roles_.resign();
  }

  void decide_alone(std::vector<TenantUse> use, std::uint64_t turn) {
    std::vector<NodeState> nodes;
    nodes.reserve(nodes_.size());
    for (const int node : nodes_)
      nodes.push_back({node, std::min(own_budget(node), kMaxSlots), {{"", 0}}});
    own_.report = Report{0, std::move(use), {}};
    own_.grant = plan_grants(*config_, {{"", own_}}, nodes, turn).at("");
    is_idle() ? roles_.resign() : enforce({{"", own_}});
  }

  void enforce(const Proxies& proxies) {
    const bool wanted = config::plans_budget(*config_) || roles_.has_changes();
    if (!wanted || !config::knows_roles(*config_) || std::ranges::count(nodes_, view_.primary) == 0)
      return;
    roles_.update(login(view_.primary, security::ServiceRole::Admin),
                  config_->budget_enforce_roles ? role_limits(*config_, proxies)
                                                : RoleLimits::Limits());
  }

  ServerLogin login(int node, security::ServiceRole role) const {
    return security::service_login(*config_, view_, node, credentials_, role);
  }

  void apply(std::vector<ledger::PoolPlan> plans, bool planned) {
    std::vector<ledger::NodeGrant> grants(shmem::kMaxNodes);
    for (const int node : nodes_)
      grants[static_cast<std::size_t>(node)] =
          shared_ ? shared_->usable(node) : ledger::NodeGrant{kNoLimit, INT64_MAX};
    for (ledger::PoolPlan& plan : plans)
      plan = planned ? plan : ledger::PoolPlan{plan.index, plan.key};
    if (!context_.ledger->plan(plans, grants)) return tick_soon(Milliseconds(2));
    if (shared_) shared_->applied();
    Slots usable;
    for (const ledger::NodeGrant& grant : grants)
      usable.push_back(grant.until_ms > monotonic_milliseconds(ticked_at_) ? grant.slots : 0);
    const bool changed = usable != last_usable_ || plans != last_plans_;
    if (planned && (changed || context_.ledger->has_recalls())) context_.wake_children();
    last_usable_ = std::move(usable);
    last_plans_ = std::move(plans);
    if (shared_ && !is_idle()) announce();
  }

  // A lower claim is announced only once the ledger enforces it.
  void announce() {
    for (const int node : nodes_) {
      const shmem::Observation seen = observation(node);
      const ServerLogin monitor = login(node, security::ServiceRole::Monitor);
      const bool primary = node == view_.primary;
      const std::int32_t service =
          1 + (primary && config_->budget_enforce_roles && shared_->leads() ? 1 : 0) +
          ledger::own_connections(*config_, primary,
                                  seen.max_connections - seen.reserved_connections,
                                  context_.ledger->listeners());
      // The health check, the claim and the WAL samples.
      const std::int32_t standing = nodes_.size() > 1 ? 3 : 2;
      const ServiceNeed need{service, standing,
                             static_cast<std::int32_t>(config_->max_service_connections)};
      if (!monitor.address.empty())
        shared_->presence(node).look(monitor, context_.ledger->leased_on(node), need,
                                     config::budget_cap(*config_).value_or(kNoLimit));
    }
  }

  void publish(std::span<const ledger::PoolUse> pools, std::span<const ledger::PoolPlan> plans) {
    std::vector<shmem::NodeBudget> nodes;
    std::string shortage;
    for (const int node : nodes_) {
      const std::int32_t budget = own_budget(node) == kNoLimit ? -1 : own_budget(node);
      nodes.push_back(shared_ ? shared_->status(node)
                              : shmem::NodeBudget{node, budget, observation(node).other_clients, 1,
                                                  budget, budget});
      check_guarantees(nodes.back());
      if (shared_) nodes.back().starved = check_starvation(nodes.back(), pools);
      if (nodes.back().starved && shortage.empty()) shortage = shared_->presence(node).shortage();
    }
    const auto board = make_board(*config_, nodes, pools, plans);
    board->shortage.assign(shortage);
    board->coordination.assign(coordination());
    context_.mapping->budget().publish(*board);
  }

  const char* coordination() const {
    if (!shared_) return "none";
    if (is_idle()) return "idle";
    if (shared_->leads()) return "leader";
    // Among proxies that connect on demand, an election is routine.
    const bool awaits_election = config_->connect_on_demand && !shared_->uses_fallback();
    return shared_->has_leader() || awaits_election ? "follower" : "disconnected";
  }

  bool check_starvation(const shmem::NodeBudget& node, std::span<const ledger::PoolUse> pools) {
    const bool clients_wait = std::ranges::any_of(pools, [&node](const ledger::PoolUse& pool) {
      return pool.node == node.node && pool.waiting > 0;
    });
    // Waits during an outage of the node say nothing about the budget. Nor do those of a proxy that
    // has started or was idle, and must first watch the others' claims.
    Starvation& starvation = starvation_[node.node];
    const bool is_joining = ticked_at_ - idle_at_ <= Milliseconds(kClaimLeaseMs);
    if (is_joining || !view_.nodes.at(static_cast<std::size_t>(node.node)).usable())
      starvation = {};
    const bool was_starved = starvation.starved();
    starvation.observe(node.granted, clients_wait, monotonic_milliseconds(ticked_at_));
    if (starvation.starved() && !was_starved)
      log::warning("budget: clients are waiting for node {}, but this proxy has "
                   "no share of its connection budget: {}; see SHOW BUDGET",
                   node.node, shared_->presence(node.node).shortage());
    return starvation.starved();
  }

  // Once for each node and configuration.
  void check_guarantees(const shmem::NodeBudget& node) {
    if (node.budget >= 0 && guaranteed_ > node.budget && overcommitted_.insert(node.node).second)
      log::warning(
          "budget: the guarantees add up to {}, but node {} has a budget of {}; they are scaled down",
          guaranteed_, node.node, node.budget);
  }

  process::RoleContext& context_;
  EventLoop loop_;
  std::shared_ptr<const config::Config> config_;
  security::ServiceCredentials credentials_;
  shmem::NodeView view_;
  std::vector<int> nodes_;
  std::unique_ptr<SharedBudget> shared_; // null: this proxy decides alone
  ProxyState own_;                       // in that case
  RoleLimits roles_{loop_};
  std::vector<ledger::PoolPlan> last_plans_;
  Slots last_usable_;
  bool has_grant_ = false;
  std::int64_t guaranteed_ = 0; // to all tenants of `config_`
  std::set<int> overcommitted_;
  std::map<int, Starvation> starvation_; // by node
  Monotonic ticked_at_{};
  // The start, or the last tick without a use under connect_on_demand.
  Monotonic idle_at_ = monotonic_now() - Milliseconds(1);
  Monotonic next_tick_{};
  Timer tick_;
  FdEvent on_wake_;
  SignalEvent on_hup_;
  upgrade::Follower follower_{loop_, context_.upgrade_channel, *this};
};

} // namespace

std::unique_ptr<process::Role> make_budget(process::RoleContext& context) {
  return std::make_unique<BudgetProcess>(context);
}

int budget_main(process::RoleContext& context) {
  log::set_process_name("budget");
  std::signal(SIGPIPE, SIG_IGN);
  return BudgetProcess(context).run();
}

} // namespace weir::budget

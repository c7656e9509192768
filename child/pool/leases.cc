#include "child/pool/leases.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <algorithm>
#include <string>
#include <thread>

#include "child/backend/detached_cancels.h"
#include "common/base/invariant.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/config.h"
#include "common/config/tenants.h"
#include "common/ledger/listener_budget.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

// A server that cannot be reached: what it had accepted is over by then.
constexpr std::chrono::seconds kUnreachable{30};
constexpr int kAsks = 3;
constexpr std::int64_t kBusyAgainMs = 2;
// A wish of another child is good for so long.
constexpr std::int64_t kCallsGoodMs = ledger::kCallPatienceMs;
// Who holds a connection over a limit that was lowered has so long to end its transaction.
constexpr std::int64_t kEvictionGraceMs = 10'000;
// Reads of a standby keep their place in the line while they ask at least this often.
constexpr Milliseconds kReadsAskAgain{200};

// Who asks there for a connection does not wait for it.
bool is_read_only(const PoolServices& services, const BackendGroup& group) {
  return group.waiters.empty() && !services.cluster.is_primary(group.key.node);
}

} // namespace

Leases::Leases(const PoolServices& services, const LockQueues& locks,
               std::function<void()> on_lease_free)
    : services_(services), locks_(locks), on_lease_free_(std::move(on_lease_free)),
      ledger_(*services.runtime.context().ledger), slot_(services.runtime.context().slot) {}

std::int64_t Leases::now_ms() const {
  return monotonic_milliseconds(services_.runtime.loop().now());
}

void Leases::notify(const ledger::Wakes& wakes) {
  for (int i = 0; i < wakes.count; ++i) services_.runtime.wake_child(wakes.children[i]);
}

// --------------------------------------------------------------------------------------------------------------
// limits

config::EffectivePool Leases::settings_of(const ledger::PoolName& pool) const {
  return config::effective_pool(services_.runtime.config(), pool.database, pool.user,
                                ledger::select_overrides(overrides_, pool.database, pool.user));
}

ledger::Limits Leases::limits_for(const ledger::PoolName& pool) const {
  const config::Config& config = services_.runtime.config();
  const bool on_node = pool.node >= 0 && pool.node < shmem::kDirectNode;
  std::int32_t ceiling = config::kNoLimit;
  if (on_node)
    ceiling =
        ledger::node_budget(config, services_.cluster.observation(pool.node),
                            pool.node == services_.cluster.nodes().primary, ledger_.listeners());
  ledger::Limits limits = ledger::limits_of(settings_of(pool), ceiling);
  limits.planned = on_node && config::plans_budget(config);
  return limits;
}

config::RuntimeOverrides Leases::overrides_for(std::string_view database, std::string_view user) {
  if (ledger_.overrides_epoch() != epoch_) read_overrides();
  return ledger::select_overrides(overrides_, database, user);
}

const ledger::Limits& Leases::limits(BackendGroup& group) {
  if (group.limits_version != version_) {
    group.limits_version = version_;
    group.limits = limits_for(group.ledger_name());
  }
  return group.limits;
}

void Leases::limits_changed() {
  ++version_;
  surplus_due_ = true;
}

void Leases::read_overrides() {
  if (ledger_.read_overrides(overrides_, epoch_)) limits_changed();
}

// -----------------------------------------------------------------------------------------------------
// asking and giving

bool Leases::can_hand_over(int node) const {
  return !services_.runtime.security().server_tls.enabled() ||
         plain_nodes_[static_cast<std::size_t>(node)];
}

Leases::Answer Leases::ask(BackendGroup& group, Monotonic since, bool may_wait,
                           ledger::LeaseId& lease) {
  for (int i = 0; i < kAsks; ++i) {
    ledger::AcquireRequest request;
    request.pool = group.ledger_name();
    request.limits = limits(group);
    request.limits.pool_size += extra(group);
    request.overrides_epoch = epoch_;
    request.limits.tls = !can_hand_over(group.key.node);
    if (services_.runtime.loop().now() < group.reuse_only_until) {
      // The pool counts as full, so a sibling hands over a connection.
      request.limits.pool_size = std::min(request.limits.pool_size, 1);
      request.limits.reserve_pool_size = 0;
    }
    request.since_ms = monotonic_milliseconds(since);
    request.demand = demand(group);
    request.demand.own = group.own_leases;
    // who asks is in no queue yet
    request.demand.clients = is_read_only(services_, group) ? 0 : request.demand.clients + 1;
    request.wait = group.wait;
    request.may_wait = may_wait;
    const ledger::AcquireResult result = ledger_.acquire(slot_, request, now_ms());
    notify(result.wakes);
    if (result.needs_plan)
      services_.runtime.context().wakes->at(process::RoleContext::kBudgetWake).notify();
    group.wait = result.wait;
    switch (result.outcome) {
    case ledger::Outcome::Done:
      lease = result.lease;
      gained(group, lease);
      if (result.from_reserve) {
        log::warning("taking connection from reserve_pool (database \"{}\", user \"{}\", node {})",
                     request.pool.database, request.pool.user, request.pool.node);
      }
      return Answer::Granted;
    case ledger::Outcome::Refused:
      if (result.refused_by != ledger::Limit::Turn) group.refused_by = result.refused_by;
      group.ask_again_ms = result.ask_again_ms;
      return Answer::Wait;
    case ledger::Outcome::Full: return Answer::NoRoom;
    case ledger::Outcome::Stale: read_overrides(); break;
    case ledger::Outcome::Busy: break;
    }
  }
  group.ask_again_ms = now_ms() + kBusyAgainMs;
  return Answer::Wait;
}

bool Leases::ask_minimum(BackendGroup& group, std::int32_t min, ledger::LeaseId& lease) {
  ledger::AcquireRequest request;
  request.pool = group.ledger_name();
  request.limits = limits(group);
  request.limits.pool_size = std::min(request.limits.pool_size, min);
  request.limits.reserve_pool_size = 0;
  request.overrides_epoch = epoch_;
  request.since_ms = now_ms();
  request.may_wait = false;
  const ledger::AcquireResult result = ledger_.acquire(slot_, request, now_ms());
  notify(result.wakes);
  if (result.outcome != ledger::Outcome::Done) return false;
  lease = result.lease;
  gained(group, lease);
  return true;
}

bool Leases::take_unlimited(BackendGroup& group, ledger::LeaseId& lease) {
  constexpr std::chrono::seconds kPatience{3}; // the parent kills a stuck holder before then
  const Monotonic deadline = monotonic_now() + kPatience;
  ledger::AcquireRequest request;
  request.pool = group.ledger_name();
  request.since_ms = now_ms();
  request.may_wait = false;
  ledger::AcquireResult result;
  do {
    request.overrides_epoch = ledger_.overrides_epoch();
    result = ledger_.acquire(slot_, request, now_ms());
    if (result.outcome == ledger::Outcome::Busy) std::this_thread::yield();
  } while (is_one_of(result.outcome, ledger::Outcome::Busy, ledger::Outcome::Stale) &&
           monotonic_now() < deadline);
  if (result.outcome != ledger::Outcome::Done) return false;
  lease = result.lease;
  gained(group, lease);
  return true;
}

std::int32_t Leases::minimum(const BackendGroup& group) const {
  return settings_of(group.ledger_name()).min_pool_size;
}

std::size_t Leases::may_retire(const BackendGroup& group, std::size_t count) const {
  const std::int32_t min = count > 0 ? minimum(group) : 0;
  if (min <= 0) return count;
  for (const ledger::PoolRow& pool : ledger_.pools()) {
    if (pool.database == group.key.target.database && pool.user == group.key.target.user &&
        pool.node == group.counted_node)
      return pool.leased > min ? 1 : 0;
  }
  return 0; // somebody is at the ledger: in a second
}

void Leases::bind(Backend& backend) {
  WEIR_INVARIANT(owner_of(backend.lease).backend == nullptr);
  owners_[static_cast<std::size_t>(backend.lease)].backend = &backend;
  backend.observer = this;
  if (backend.alive()) plain_nodes_.set(static_cast<std::size_t>(backend.node())); // handed over
}

bool Leases::is_holder(const Backend& backend) const {
  const Owner owner = owner_of(backend.lease);
  return owner.group == backend.home && owner.backend == &backend &&
         ledger_.is_held(slot_, backend.lease);
}

std::size_t Leases::bound() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(owners_, [](const Owner& owner) { return owner.backend != nullptr; }));
}

// What is over a limit that was lowered some time ago ends, whoever uses it.
void Leases::enforce_evictions() {
  ledger_.evictions(slot_, evictions_);
  if (!evictions_.empty()) surplus_due_ = true; // enough may have gone by themselves
  const std::vector<ledger::Eviction> due(evictions_);
  for (const ledger::Eviction& one : due) {
    Backend* const holder = owner_of(one.lease).backend;
    if (now_ms() - one.since_ms < kEvictionGraceMs || holder == nullptr) continue;
    Backend& backend = *holder;
    if (backend.state() != BackendState::Busy) continue;
    log::warning(
        "closing an active connection to node {}: a connection limit was lowered below the number of open connections",
        backend.node());
    services_.detached_cancels.start(backend);
    backend.give_up(
        make_error(sqlstate::kAdminShutdown,
                   "terminating connection because a server connection limit was lowered",
                   fmt::format("Database \"{}\", user \"{}\", node {}.", backend.key().database,
                               backend.key().user, backend.node()),
                   "See pool_size, max_db_connections and max_user_connections."),
        CloseCause::LimitLowered);
  }
}

void Leases::gained(BackendGroup& group, ledger::LeaseId lease) {
  const auto index = static_cast<std::size_t>(lease);
  if (owners_.size() <= index) owners_.resize(index + 1);
  WEIR_INVARIANT(group_of(lease) == nullptr);
  owners_[index].group = &group;
  group.gained_ms = now_ms();
}

ledger::Demand Leases::demand(const BackendGroup& group) const {
  const std::int64_t stalled_since = std::max(
      {own_since(group), monotonic_milliseconds(group.share.answered_at), group.gained_ms});
  if (!group.waiters.empty() && now_ms() - stalled_since >= ledger::kStalledMs)
    return {0, static_cast<std::int32_t>(group.waiters.size()), group.gained_ms};
  const auto in_use =
      static_cast<std::int32_t>(group.total) - static_cast<std::int32_t>(group.idle.size());
  return {group.total, in_use + static_cast<std::int32_t>(group.waiters.size()), group.gained_ms};
}

std::int64_t Leases::own_since(const BackendGroup& group) {
  return group.waiters.empty() ? 0 : monotonic_milliseconds(group.waiters.front().since);
}

void Leases::waiters_changed(BackendGroup& group) {
  if (group.wait < 0) return;
  if (const std::int64_t since = own_since(group); since > 0 && !group.held)
    return ledger_.set_waiting_since(slot_, group.wait, since, demand(group));
  if (is_read_only(services_, group) &&
      services_.runtime.loop().now() < group.ask_at + kReadsAskAgain)
    return;
  ledger_.stop_waiting(slot_, group.wait);
  group.wait = -1;
}

void Leases::note_idle(const Backend& backend) {
  // If deferred calls do not take it at once, it is another child's turn, which must not wait.
  const std::int64_t age_ms = backend.home->deferred.empty() ? 0 : ledger::kUnusedMs;
  if (backend.lease >= 0) ledger_.mark_idle(slot_, backend.lease, now_ms() - age_ms);
}

void Leases::note_in_use(const Backend& backend) {
  if (backend.lease >= 0) ledger_.mark_in_use(slot_, backend.lease, now_ms());
}

void Leases::on_pid(const Backend& backend) {
  if (backend.lease < 0) return;
  plain_nodes_[static_cast<std::size_t>(backend.node())] = backend.tls() == nullptr;
  ledger_.set_backend_pid(slot_, backend.lease, backend.pid);
  ledger_.mark_ready(slot_, backend.lease, now_ms());
}

void Leases::on_closed(Backend& backend) {
  if (backend.lease >= 0) give_back(std::exchange(backend.lease, -1));
}

void Leases::give_back(ledger::LeaseId lease) {
  const BackendGroup* group = group_of(lease);
  owners_[static_cast<std::size_t>(lease)] = {};
  notify(ledger_.give_back(slot_, lease, now_ms()));
  if (group != nullptr && !group->waiters.empty()) on_lease_free_();
}

void Leases::on_closing(Backend& backend, std::unique_ptr<Stream> stream) {
  owners_[static_cast<std::size_t>(backend.lease)].backend = nullptr;
  ledger_.begin_closing(slot_, backend.lease, now_ms());
  if (BackendGroup* group = group_of(backend.lease)) ++group->ending;
  ending_.push_back(std::make_unique<ClosingConnection>(
      services_, backend, std::move(stream), [this](ClosingConnection& ended) { end(ended); }));
  backend.lease = -1;
}

// After the TIMEOUT of a PAUSE, a silent server must not keep the pool from its successor.
bool Leases::is_cut_by_pause(const ClosingConnection& ending) const {
  constexpr std::chrono::seconds kTimeToClose{2};
  const BackendGroup* group = group_of(ending.lease);
  return group != nullptr &&
         monotonic_microseconds(ending.since - kTimeToClose) <
             services_.control.state().pause_enforced_at(group->key.target.database);
}

bool Leases::is_ending(std::uint64_t serial) const {
  return std::ranges::any_of(ending_, [&](const auto& one) { return one->serial == serial; });
}

void Leases::end(ClosingConnection& ending) {
  const auto it =
      std::ranges::find_if(ending_, [&](const auto& one) { return one.get() == &ending; });
  if (it == ending_.end()) return;
  std::unique_ptr<ClosingConnection> done = std::move(*it);
  ending_.erase(it);
  const ledger::LeaseId lease = done->lease;
  done->abandon();
  services_.runtime.loop().destroy_later(std::move(done));
  BackendGroup* group = group_of(lease);
  if (group != nullptr && WEIR_INVARIANT(group->ending > 0)) --group->ending;
  give_back(lease);
}

// ------------------------------------------------------------------------------------------------
// what others ask of this

Leases::Owner Leases::owner_of(ledger::LeaseId lease) const {
  const bool is_known = lease >= 0 && lease < std::ssize(owners_);
  return is_known ? owners_[static_cast<std::size_t>(lease)] : Owner{};
}

void Leases::look() {
  const std::uint32_t calls = ledger_.calls(slot_);
  if (calls == calls_seen_ && !look_again_) return;
  look_again_ = !ledger_.call_ins(slot_, now_ms(), calls_);
  calls_at_ms_ = now_ms();
  std::erase_if(fulfilled_, [&](const ledger::CallIn& done) {
    return calls_at_ms_ - done.called_ms > kCallsGoodMs;
  });
  std::erase_if(calls_, [&](const ledger::CallIn& call) {
    return std::ranges::any_of(fulfilled_, [&](const auto& done) { return done.is_same(call); });
  });
  if (!look_again_) calls_seen_ = calls;
  ledger_.evictions(slot_, evictions_);
}

void Leases::fulfil(const ledger::CallIn& call) {
  fulfilled_.push_back(call);
  std::erase_if(calls_, [&](const ledger::CallIn& one) { return one.is_same(fulfilled_.back()); });
}

Leases::Fate Leases::fate_of(const Backend& backend) {
  notice_limits();
  if (is_evicted(backend) || take_recall(backend)) return {true, std::nullopt};
  if (calls_.empty()) return {};
  const auto is_for_pool = [&](const auto& call) { return group_of(call.lease) == backend.home; };
  if (now_ms() - calls_at_ms_ <= kCallsGoodMs && std::ranges::none_of(calls_, is_for_pool))
    return {};
  // The one who asked may have got another meanwhile.
  look_again_ = true;
  look();
  const auto still = std::ranges::find_if(calls_, is_for_pool);
  if (still == calls_.end()) return {};
  const ledger::CallIn call = *still;
  fulfil(call);
  return {true, call};
}

bool Leases::is_contended(const Backend& backend) const {
  return services_.runtime.loop().now() < backend.home->contended_until;
}

std::int64_t Leases::wanted_since(const Backend& backend) {
  if (backend.home->held) return 0; // they wait for RESUME
  const std::int64_t since = own_since(*backend.home);
  return since == 0 && backend.lease >= 0 ? ledger_.wanted_since(slot_, backend.lease) : since;
}

bool Leases::is_wanted(const Backend& backend) {
  constexpr std::chrono::seconds kContendedFor{60};
  const std::int64_t timeout = services_.runtime.config().uncertain_pin_timeout;
  BackendGroup& group = *backend.home;
  const std::int64_t since = timeout > 0 ? wanted_since(backend) : 0;
  if (since == 0 || (now_ms() - since < timeout && !is_contended(backend))) return false;
  group.contended_until = services_.runtime.loop().now() + kContendedFor;
  return true;
}

void Leases::begin_handing(const Backend& backend) {
  ledger_.hand_over(slot_, backend.lease, now_ms());
}

bool Leases::is_adopted(Backend& backend) {
  if (!ledger_.adopted(slot_, backend.lease)) return false;
  owners_[static_cast<std::size_t>(backend.lease)] = {};
  backend.lease = -1;
  return true;
}

bool Leases::take_back(const Backend& backend) {
  return ledger_.take_back(slot_, backend.lease, now_ms());
}

Leases::Answer Leases::adopt(int giver, ledger::LeaseId given, BackendGroup& group,
                             ledger::LeaseId& lease) {
  const ledger::PoolName pool = group.ledger_name();
  notice_limits();
  for (int i = 0; i < kAsks; ++i) {
    const ledger::AcquireResult result =
        ledger_.adopt(slot_, giver, given, pool, group.wait, now_ms());
    notify(result.wakes);
    if (result.outcome == ledger::Outcome::Busy) continue;
    group.wait = result.wait;
    if (result.outcome != ledger::Outcome::Done) return Answer::NoRoom;
    lease = result.lease;
    gained(group, lease);
    if (surplus_due_) mark_surplus(); // while it was on its way it was not judged
    return Answer::Granted;
  }
  return Answer::Wait;
}

void Leases::mark_surplus() {
  const auto with_extra = [this](const ledger::PoolName& pool) {
    ledger::Limits limits = limits_for(pool);
    limits.pool_size += locks_.extra(pool, limits.pool_size);
    return limits;
  };
  const ledger::Ledger::SurplusResult result = ledger_.mark_surplus(with_extra, now_ms());
  surplus_due_ = result.outcome == ledger::Outcome::Busy || result.again;
  for (const int child : result.wake) services_.runtime.wake_child(child);
}

bool Leases::notice_limits() {
  if (ledger_.overrides_epoch() == epoch_) return false;
  read_overrides();
  mark_surplus();
  ledger_.evictions(slot_, evictions_);
  return !evictions_.empty();
}

bool Leases::is_evicted(const Backend& backend) const {
  return ledger_.is_evicted(slot_, backend.lease);
}

void Leases::sweep() {
  ++version_; // max_connections of a node
  if (ledger_.overrides_epoch() != epoch_) read_overrides();
  if (surplus_due_) mark_surplus();
  enforce_evictions();
  std::vector<ClosingConnection*> over;
  for (const auto& ending : ending_) {
    const bool may_be_gone =
        ending->node == shmem::kDirectNode || !services_.cluster.node_accepts(ending->node);
    const bool is_overdue = services_.runtime.loop().now() - ending->since > kUnreachable;
    if ((may_be_gone && is_overdue) || is_cut_by_pause(*ending)) over.push_back(ending.get());
  }
  for (ClosingConnection* ending : over) end(*ending);
}

} // namespace weir::child

// Upkeep of the pools: lifetimes, min_pool_size, refusing standbys, changes of nodes and settings,
// and the demands of other children. See backend_cache.h.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "child/pool/backend_cache.h"
#include "child/pool/hand_over.h"
#include "child/state/login_defaults.h"
#include "common/base/invariant.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/config.h"
#include "common/security/token_source.h"

namespace weir::child {
namespace {

log::Context about(const BackendGroup& group) {
  return {.client = {},
          .database = group.key.target.database,
          .user = group.key.target.user,
          .application = {},
          .node = group.key.node};
}

// In any child, because a client may have moved away from the one that knows its password.
std::set<DatabaseTarget> pairs_with_clients(shmem::Mapping& mapping) {
  std::set<DatabaseTarget> pairs;
  shmem::SessionRow row;
  for (int slot = 0; slot < mapping.children(); ++slot) {
    for (const shmem::SessionSlot& source : mapping.used_session_rows(slot)) {
      if (source.read(row) && row.in_use && row.phase() != shmem::ClientPhase::Startup)
        pairs.insert({std::string(row.database.view()), std::string(row.user.view())});
    }
  }
  return pairs;
}

} // namespace

bool BackendCache::retires(const Backend& backend, Monotonic now) {
  Group& group = *backend.home;
  if (!lifetime_is_over(group.route->pool, backend.connected_at, group.last_aged, now))
    return false;
  group.last_aged = now;
  return true;
}

// The counters equal what they count. A connection that is lost from them would shrink its pool
// for good.
void BackendCache::audit() const {
  std::size_t requests = connector_.waiters();
  std::size_t connections = hand_over_->on_their_way();
  for (const auto& [key, group] : groups_) {
    requests += group->waiters.size();
    for (const auto& [statement, queue] : group->deferred) requests += queue.size();
    connections += static_cast<std::size_t>(group->total);
  }
  WEIR_INVARIANT(requests == waiting_);
  WEIR_INVARIANT(connections == leases_.bound());
}

void BackendCache::sweep(Monotonic now) {
  audit();
  check_addresses();
  keep_minimum(now);
  ask_refusing(now);
  const auto life = services_.runtime.config().connection_life_time;
  const auto idle_long = [&](const auto& backend) {
    return life > 0 && now - backend->released_at >= std::chrono::seconds(life);
  };
  for (auto& [key, group] : groups_) {
    leases_.waiters_changed(*group); // reads of a standby may have ceased
    const auto expired = static_cast<std::size_t>(std::ranges::count_if(group->idle, idle_long));
    std::size_t may_go = leases_.may_retire(*group, expired);
    for (auto it = group->idle.begin(); it != group->idle.end();) {
      const bool goes = idle_long(*it) && may_go > 0;
      if (goes) --may_go;
      std::optional<CloseCause> cause;
      if (goes) {
        cause = CloseCause::IdleTimeout;
      } else if (is_leftover(**it)) {
        cause = CloseCause::LimitLowered;
      } else if (retires(**it, now)) {
        cause = CloseCause::Lifetime;
      } else {
        ++it;
        continue;
      }
      close(std::move(*it), *cause);
      it = group->idle.erase(it);
    }
  }
}

bool BackendCache::forget_pair(const DatabaseTarget& target) {
  const auto first = groups_.lower_bound({target, -1});
  const auto last = groups_.lower_bound({target, shmem::kMaxNodes});
  const bool in_use = std::any_of(first, last, [](const auto& entry) {
    const Group& group = *entry.second;
    return group.total > 0 || group.ending > 0 || group.wait >= 0 || group.has_requests();
  });
  if (in_use || hand_over_->busy()) return false;
  groups_.erase(first, last);
  return true;
}

void BackendCache::config_changed(bool reconnect) {
  for (auto& [key, group] : groups_) {
    const config::RoutePtr before =
        std::exchange(group->route, services_.runtime.route(key.target.database, key.target.user));
    if (!reconnect && config::compare(*before, *group->route) < config::RouteChange::Connections)
      continue;
    group->outdate(CloseCause::Reconfigured);
    close_idle(*group, CloseCause::Reconfigured);
    connector_.end_pause(key);
  }
  forced_entries_.reset();
  serve_later();
}

void BackendCache::apply_control(Group& group) const {
  const shmem::PoolerState& state = services_.control.state();
  const std::string& database = group.key.target.database;
  group.paused = state.paused(database);
  group.held = group.paused || state.suspended;
  group.reconnect_at = std::max(group.reconnect_at, state.reconnect_at(database));
}

void BackendCache::control_changed() {
  for (auto& [key, group] : groups_) {
    const bool was_held = group->held;
    const std::int64_t reconnect_at = group->reconnect_at;
    apply_control(*group);
    const bool reconnects = group->reconnect_at != reconnect_at;
    if (was_held) group->share.resumed_at = services_.runtime.loop().now();
    if (reconnects) group->outdate(CloseCause::Reconfigured);
    if (reconnects || group->paused)
      close_idle(*group, reconnects ? CloseCause::Reconfigured : CloseCause::Paused);
    if (group->paused) requeue_logins(*group);
    if (reconnects || was_held != group->held) connector_.end_pause(key);
    leases_.waiters_changed(*group);
  }
  serve_later();
}

// A login that ends during a PAUSE may lead to a server that has been replaced meanwhile.
void BackendCache::requeue_logins(Group& group) {
  std::vector<Waiting> taken = connector_.take_pausable_waiters(group);
  std::move(taken.rbegin(), taken.rend(), std::front_inserter(group.waiters));
  arm_deadlines(group);
}

void BackendCache::check_addresses() {
  bool any = false;
  for (Backend* backend : services_.backend_rows.backends()) {
    if (backend == nullptr || !backend->alive() || is_out_of_date(*backend)) continue;
    const bool is_listed = backend->servers()->still_lists(backend->server);
    // The sighting of a connection that is logging in has not been read yet.
    const bool has_left =
        backend->state() == BackendState::Idle && backend->standing() != Standing::Current;
    if (is_listed && !has_left) continue;
    backend->generation = 0;
    backend->home->outdated_by = is_listed ? CloseCause::NodeChanged : CloseCause::Reconfigured;
    any = true;
  }
  if (!any) return;
  for (auto& [key, group] : groups_) {
    for (std::size_t i = group->idle.size(); i-- > 0;) {
      if (is_out_of_date(*group->idle[i]))
        close(take_out(*group, group->idle.begin() + static_cast<std::ptrdiff_t>(i)),
              group->outdated_by);
    }
  }
}

void BackendCache::node_is_back(int node) {
  connector_.end_pause({{}, node});
  for (auto& [key, group] : groups_) {
    if (key.node == node) group->refusal.reset();
  }
}

void BackendCache::forget_refusals(const DatabaseTarget& target) {
  for (auto it = groups_.lower_bound({target, -1});
       it != groups_.end() && it->first.target == target; ++it)
    it->second->refusal.reset();
  services_.cluster.draw_readers_anew();
}

void BackendCache::node_has_moved(int node) {
  for (auto& [key, group] : groups_) {
    if (key.node == node) group->outdate(CloseCause::NodeChanged);
  }
  connector_.abort(node, false,
                   make_error(sqlstate::kConnectionFailure,
                              fmt::format("the address of node {} has changed", node)));
  drop_node(node);
}

// Whoever waits for a new connection there would wait for all of connect_timeout.
void BackendCache::give_up_logins(int node) {
  connector_.abort(node, true,
                   make_error(sqlstate::kConnectionFailure,
                              fmt::format("node {} is no longer available", node)));
}

void BackendCache::drop_node(int node) {
  give_up_logins(node);
  for (auto& [key, group] : groups_) {
    if (key.node == node) close_idle(*group, CloseCause::NodeChanged);
  }
}

void BackendCache::drop_idle() {
  for (auto& [key, group] : groups_) close_idle(*group, CloseCause::Shutdown);
}

void BackendCache::learn_login(Backend& backend) {
  LoginInfo& info = services_.logins.entry(backend.key().target());
  const bool primary = services_.cluster.is_primary(backend.node());
  if (info.from_primary && !primary) return;
  // its parameters are its client's own
  if (!backend.key().is_default()) return;
  info.from_primary = primary;
  services_.logins.update(info, {backend.parameters.begin(), backend.parameters.end()});
}

void BackendCache::login_has_changed(const LoginInfo& info) {
  for (auto it = groups_.lower_bound({info.target, -1}); it != groups_.end(); ++it) {
    auto& [key, group] = *it;
    if (key.target != info.target) break;
    group->outdate(CloseCause::DefaultsChanged);
    group->oldest_change = info.oldest_change;
    group->defaults_seen_at.reset();
    close_idle(*group, CloseCause::DefaultsChanged);
  }
  serve_later();
}

void BackendCache::open_spare(Group& group, const std::optional<auth::Secret>& secret,
                              ledger::LeaseId lease) {
  Waiting no_client;
  no_client.key = {group.key.target.database, group.key.target.user, {}, {}};
  no_client.secret = secret;
  open(group, std::move(no_client), lease);
}

void BackendCache::drop_idle(const std::function<bool(std::string_view database)>& unwanted) {
  for (auto& [key, group] : groups_) {
    if (group->route->server && unwanted(group->route->server->dbname))
      close_idle(*group, CloseCause::DatabaseRecalled);
  }
}

void BackendCache::add_forced_pools() {
  const config::Config& config = services_.runtime.config();
  const bool reloaded = !forced_entries_;
  if (reloaded) {
    forced_entries_.emplace();
    for (const auto& [name, line] : config.settings.databases) {
      if (line.user && name != "*" &&
          config::effective_pool(config, name, *line.user).min_pool_size > 0)
        forced_entries_->push_back(name);
    }
  }
  for (const std::string& name : *forced_entries_) {
    const config::DatabaseRoute route = *config::database_route(config, name);
    const BackendKey key{name, *route.user, {}, {}};
    const int node = servers_of(services_, key)->writer();
    if (node < 0 || (!reloaded && groups_.contains({key.target(), node}))) continue;
    Group& pool = group(key, node);
    pool.secret = security::uses_token(config, key.user) ? auth::Secret::token()
                                                         : services_.credentials.forced(route);
    pool.secret_known = true;
  }
}

// min_pool_size, for pools with a forced user or a client.
void BackendCache::keep_minimum(Monotonic now) {
  constexpr int kLoginsPerSweep = 4;
  if (services_.runtime.draining()) return;
  add_forced_pools();
  if (now < refill_at_) return;
  std::optional<std::set<DatabaseTarget>> in_use;
  for (auto& [key, group] : groups_) {
    if (!group->secret_known || !group->waiters.empty() || now < group->saturated_until ||
        group->held || !group->route->server || !services_.cluster.node_accepts(key.node))
      continue;
    const std::int32_t minimum = leases_.minimum(*group);
    if (minimum <= 0) continue;
    if (!in_use) in_use = pairs_with_clients(*services_.runtime.context().mapping);
    if (!in_use->contains(key.target) && !group->route->forces_user()) continue;
    ledger::LeaseId lease = -1;
    for (int i = 0; i < kLoginsPerSweep && connector_.may_login(key) &&
                    leases_.ask_minimum(*group, minimum, lease);
         ++i)
      open_spare(*group, group->secret, lease);
  }
}

// USUAL: the client's own startup parameters had no part in it.
void BackendCache::note_refusal(Group& group, const std::optional<auth::Secret>& secret, bool usual,
                                const LoginFailure& failure) {
  const auto [database, user, node] = group.key.name();
  // One that is full is another matter, and so is the primary, for which clients wait.
  if (failure.kind == LoginFailure::Kind::Saturated || services_.cluster.is_primary(node)) return;
  RefusalBackoff& refusal = group.refusal ? *group.refusal : group.refusal.emplace();
  const bool again = refusal.on_failure(services_.runtime.loop().now(), secret);
  refusal.set_error(usual && failure.is_refusal() ? failure.error.message : "");
  // A client must learn of an outdated password, so that it can log in again.
  if (failure.error.sqlstate == sqlstate::kInvalidPassword) refusal.forget_secret();
  // What concerns the whole server health sees as well, and says so: here only if it does not.
  if (refusal.logged() || !usual || (!failure.is_refusal() && !again) ||
      !services_.cluster.node_accepts(node))
    return;
  refusal.set_logged();
  log::print(
      log::Level::Warning, about(group),
      "node {} does not accept connections of user \"{}\" to database \"{}\"; that user's reads go to other nodes until it does: {}",
      node, user, database, failure.error.one_line());
}

void BackendCache::note_taken(Group& group) {
  if (!group.refusal) return;
  const auto [database, user, node] = group.key.name();
  if (group.refusal->logged())
    log::print(log::Level::Warning, about(group),
               "node {} accepts connections of user \"{}\" to database \"{}\" again", node, user,
               database);
  group.refusal.reset();
  services_.cluster.draw_readers_anew();
}

static shmem::RefusedLogin first_refused_login(const auto& groups, Monotonic now) {
  shmem::RefusedLogin refused;
  const DatabaseTarget* first = nullptr;
  for (const auto& [key, group] : groups) {
    const std::string_view error = group->refusal ? group->refusal->lasting_error(now) : "";
    const bool is_other_pool = first != nullptr && key.target != *first;
    if (error.empty() || is_other_pool) continue;
    first = &key.target;
    refused.nodes.set(static_cast<std::size_t>(key.node));
    refused.database.assign(key.target.database);
    refused.user.assign(key.target.user);
    refused.error.assign(error);
  }
  return refused;
}

// Once a second.
void BackendCache::ask_refusing(Monotonic now) {
  const process::RoleContext& context = services_.runtime.context();
  context.mapping->child_row(context.slot).refused_login.publish(first_refused_login(groups_, now));
  if (services_.runtime.draining()) return;
  for (auto& [key, group] : groups_) {
    const int node = key.node;
    if (!group->refusal || !group->refusal->retry_is_due(now) ||
        !services_.cluster.node_accepts(node) || group->held || !connector_.may_login(key))
      continue;
    if (connector_.has_job(*group)) continue;
    ledger::LeaseId lease = -1;
    if (group->refusal->secret() &&
        leases_.ask(*group, now, false, lease) == Leases::Answer::Granted) {
      open_spare(*group, group->refusal->secret(), lease);
      continue;
    }
    // Only a client can log in, or can get a connection of a full pool from another child.
    group->refusal->let_clients_retry();
    services_.cluster.draw_readers_anew();
  }
}

void BackendCache::obey_ledger() {
  leases_.look();
  // Copies: what is given changes the lists.
  for (const ledger::CallIn& call : std::vector<ledger::CallIn>(leases_.calls())) {
    Group* group = leases_.group_of(call.lease);
    if (group == nullptr || group->idle.empty()) continue;
    auto which = std::ranges::find(group->idle, call.lease, &Backend::lease);
    if (which == group->idle.end()) which = group->idle.begin();
    leases_.fulfil(call);
    part_with(take_out(*group, which), call);
  }
  close_evicted();
  for (auto& [key, group] : groups_) {
    if (!leases_.has_recalls()) break;
    while (!group->idle.empty() && leases_.take_recall(*group->idle.front()))
      make_room(*group, CloseCause::LimitLowered);
  }
  serve_all();
}

void BackendCache::close_evicted() {
  for (const ledger::Eviction& eviction : std::vector<ledger::Eviction>(leases_.evictions())) {
    Group* group = leases_.group_of(eviction.lease);
    if (group == nullptr) continue;
    const auto it = std::ranges::find(group->idle, eviction.lease, &Backend::lease);
    if (it == group->idle.end() || !leases_.is_evicted(**it)) continue;
    close(take_out(*group, it), CloseCause::LimitLowered);
  }
}

// BACKEND is in no list any more. CALL: of the sibling that it is for; nothing: nobody's.
void BackendCache::part_with(std::unique_ptr<Backend> backend,
                             const std::optional<ledger::CallIn>& call) {
  Group& owner = *backend->home;
  // A request calls for a connection of its own child and pool only if it cannot use that one.
  if (call && call->same_pool && call->waiter_child == services_.runtime.context().slot &&
      backend->custom_settings != 0)
    return discard(std::move(backend), CloseCause::CustomSetting);
  if (backend->state() != BackendState::Idle || !call || !hand_over_->give(backend, *call))
    return discard(std::move(backend), call ? CloseCause::Evicted : CloseCause::LimitLowered);
  --owner.total;
  if (!owner.waiters.empty()) serve_waiters(owner);
}

void BackendCache::handed_away(std::unique_ptr<Backend> backend) {
  if (backend->alive()) { // nobody took it
    ++backend->home->total;
    return discard(std::move(backend), CloseCause::HandOverFailed);
  }
  services_.runtime.loop().destroy_later(std::move(backend));
}

bool BackendCache::adopt_held(Backend& backend) {
  Group& owner = group(backend.key(), backend.node());
  if (!leases_.take_unlimited(owner, backend.lease)) return false;
  backend.home = &owner;
  backend.generation = owner.generation;
  ++owner.total;
  services_.backend_rows.register_backend(backend);
  leases_.bind(backend);
  leases_.on_pid(backend);
  return true;
}

void BackendCache::take_in(std::unique_ptr<Backend> backend, bool has_statements) {
  Group& owner = group(backend->key(), backend->node());
  backend->home = &owner;
  backend->is_extra = leases_.extra(owner) > 0;
  ++owner.total;
  const LoginInfo& info = services_.logins.entry(owner.key.target);
  // One of the two children has not noticed a change yet.
  if (defaults_differ(backend->defaults, defaults_id(info.fingerprint)))
    return discard(std::move(backend), CloseCause::DefaultsChanged);
  if (backend->applied == 0 && !info.has_parameters()) learn_login(*backend);
  if (!has_statements) return store(std::move(backend));
  run_reset(std::move(backend), {"DEALLOCATE ALL"});
}

} // namespace weir::child

#include "child/pool/backend_cache.h"

#include <algorithm>

#include "child/backend/internal_query.h"
#include "child/backend/server_log.h"
#include "child/pool/baseline_query.h"
#include "child/pool/hand_over.h"
#include "child/pool/pool_shares.h"
#include "common/base/invariant.h"
#include "common/base/log.h"
#include "common/config/config.h"
#include "common/wire/backend.h"
#include "common/wire/encode.h"
#include "common/wire/frame.h"

namespace weir::child {
namespace {

// At idle connections of which the server has something to say, before one is opened instead.
constexpr int kLooks = 16;

// Entries with the same hosts compete for the slots of those servers.
bool share_server(const BackendGroup& a, const BackendGroup& b) {
  if (a.key.node != shmem::kDirectNode || b.key.node != shmem::kDirectNode)
    return a.counted_node == b.counted_node;
  const auto& [first, second] = std::tie(a.route->server, b.route->server);
  return first && second && first->hosts == second->hosts && first->port == second->port;
}

} // namespace

// The user of every idle connection: anything but a harmless notice means that the connection is of
// no use any more.
class BackendCache::IdleWatch final : public BackendUser {
public:
  explicit IdleWatch(BackendCache& cache) : cache_(cache) {}

private:
  std::size_t on_backend_bytes(Backend& backend, Bytes bytes) override {
    std::size_t taken = 0;
    while (true) {
      const Bytes rest = bytes.subspan(taken);
      const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromServer, rest);
      if (header.status == wire::FrameStatus::NeedMore) return taken;
      const bool harmless = header.status == wire::FrameStatus::Ok &&
                            (header.tag == 'N' || header.tag == 'S' || header.tag == 'A') &&
                            header.total() <= Runtime::kReadSize;
      if (!harmless) {
        // An idle server sends an error only before it closes the connection.
        drop(backend, header.tag == 'E' ? CloseCause::ServerClosed : CloseCause::UnexpectedData);
        return bytes.size();
      }
      if (header.total() > rest.size()) return taken;
      if (header.tag == 'N') backend.note_farewell(rest.first(header.total()));
      if (header.tag == 'S') {
        if (const auto parameter =
                wire::parse_parameter_status(rest.subspan(5, header.total() - 5))) {
          backend.parameters.note(parameter->name, parameter->value);
        }
      }
      taken += header.total();
    }
  }
  void on_backend_lost(Backend& backend, const Error&) override {
    cache_.services_.cluster.on_connection_lost(backend.node());
    drop(backend, CloseCause::ServerClosed);
  }

  void drop(Backend& backend, CloseCause cause) {
    Group& group = *backend.home;
    const auto it =
        std::ranges::find_if(group.idle, [&](auto& one) { return one.get() == &backend; });
    if (it == group.idle.end()) return;
    cache_.close(take_out(group, it), cause);
    if (!cache_.looking_) cache_.serve_waiters(group);
  }

  BackendCache& cache_;
};

BackendCache::BackendCache(const PoolServices& services)
    : services_(services), statements_(secure_random_u32()),
      leases_(services, lock_queues_, [this] { serve_later(); }),
      shares_(std::make_unique<PoolShares>(services, leases_, lock_queues_)),
      hand_over_(std::make_unique<HandOver>(services, *this)),
      connector_(services, std::bind_front(&BackendCache::on_connector_done, this),
                 [this] { serve_later(); }),
      idle_watch_(std::make_unique<IdleWatch>(*this)) {}

BackendCache::~BackendCache() = default;

BackendGroup& BackendCache::group(const BackendKey& key, int node) {
  PoolKey group_key{key.target(), node};
  auto& slot = groups_[group_key];
  if (!slot) {
    slot = std::make_unique<Group>();
    slot->key = std::move(group_key);
    const LoginInfo& login = services_.logins.entry(slot->key.target);
    slot->route = login.route;
    slot->oldest_change = login.oldest_change;
    const int shared = node == shmem::kDirectNode && login.route->server
                           ? config::node_of_route(services_.runtime.config(), *login.route->server)
                           : -1;
    slot->counted_node = shared >= 0 ? shared : node;
    apply_control(*slot);
  }
  return *slot;
}

std::unique_ptr<Backend>
BackendCache::take_out(Group& group, std::vector<std::unique_ptr<Backend>>::iterator which) {
  std::unique_ptr<Backend> backend = std::move(*which);
  group.idle.erase(which);
  return backend;
}

// The one with the wanted state or the session's own, else a fresh one, else the one that was not
// used for longest: the others may find theirs again.
std::vector<std::unique_ptr<Backend>>::iterator
BackendCache::best_idle(Group& group, const BackendKey& key, const AcquireRequest& request,
                        Monotonic since) {
  const auto count = static_cast<std::ptrdiff_t>(group.idle.size());
  const bool oldest_first = services_.runtime.config().server_round_robin;
  const std::int64_t now_us = monotonic_microseconds(services_.runtime.loop().now());
  const auto is_fresh = [](const Backend& one) {
    return one.image == nullptr && one.ran_code_for == 0;
  };
  auto best = group.idle.end();
  auto unspoiled = group.idle.end(); // kept for the clients that need it without request.sets
  auto last_resort = group.idle.end();
  for (std::ptrdiff_t i = 0; i < count; ++i) {
    const auto it = group.idle.begin() + (oldest_first ? i : count - 1 - i);
    // Half of a message that nobody has asked for is nobody's: the rest of it would be taken for an
    // answer.
    const BackendKey& has = (*it)->key(); // its target is the group's
    if (has.fixed != key.fixed || has.replication != key.replication ||
        has.on_nodes != key.on_nodes || !(*it)->quiet() || leases_.is_evicted(**it))
      continue;
    const SettingFit fit = setting_fit((*it)->custom_settings, request.sets, request.unset);
    if (fit == SettingFit::Foreign) continue;
    const bool leads_elsewhere = request.server != 0 && (*it)->server_id != request.server;
    const bool lags = (*it)->replay.lags_until_us > now_us;
    if (leads_elsewhere || lags) {
      if (last_resort == group.idle.end() || !lags) last_resort = it;
      continue;
    }
    if (fit == SettingFit::Lacks) {
      unspoiled = it;
      continue;
    }
    const bool is_own = (*it)->ran_code_for != 0 && (*it)->ran_code_for == request.session;
    const bool has_state =
        ((*it)->ran_code_for == 0 || oldest_first) && (*it)->image == request.image;
    if (is_own || has_state) return it;
    // Of those with a state of their own the one that was not used for longest, a fresh one before
    // them.
    if (best == group.idle.end() || (!is_fresh(**best) && (!oldest_first || is_fresh(**it))))
      best = it;
  }
  if (best != group.idle.end()) return best;
  if (unspoiled != group.idle.end() && may_convert(conversion(**unspoiled, request, since)))
    best = unspoiled;
  return best != group.idle.end() ? best : last_resort;
}

std::unique_ptr<Backend> BackendCache::take_idle(Group& group, const BackendKey& key,
                                                 const AcquireRequest& request, Monotonic since) {
  for (int i = 0; i < kLooks; ++i) {
    const auto best = best_idle(group, key, request, since);
    if (best == group.idle.end()) return nullptr;
    // What the server has said since must not be taken for the answer to what is asked next, and
    // its end is seen here too. One that was given back in this very turn has just been read to its
    // end, and what others have said until a moment ago was heard.
    if ((*best)->released_at != services_.runtime.loop().now() &&
        !services_.runtime.loop().has_heard_all()) {
      looking_ = true;
      const bool said = (*best)->look();
      looking_ = false;
      if (said) continue;
    }
    std::unique_ptr<Backend> backend = take_out(group, best);
    if (!WEIR_INVARIANT(backend->user() == idle_watch_.get() && leases_.is_holder(*backend))) {
      close(std::move(backend), CloseCause::InternalError);
      continue;
    }
    backend->set_user(nullptr);
    backend->set_state(BackendState::Busy, request.lent);
    leases_.note_in_use(*backend);
    if (backend->has_unknown_settings_for(request.session)) {
      backend->ran_code_for = 0;
      backend->applied = Backend::kAsImage;
      backend->image = unknown_image();
    }
    // Only a session can restore the baseline after RESET ALL.
    const bool would_lose_baseline = request.session == 0 && backend->image == unknown_image() &&
                                     backend->baseline.kind != Baseline::Kind::Login;
    if (would_lose_baseline || (request.lent && backend->predates_outside_ddl())) {
      backend->needs_reset = true;
      reset(std::move(backend));
      continue;
    }
    if (request.has_converted != nullptr && (request.sets & ~backend->custom_settings) != 0)
      *request.has_converted = true;
    ++backend->uses;
    return backend;
  }
  return nullptr;
}

BackendCache::Waiting BackendCache::waiting_for(const AcquireRequest& request,
                                                BackendWaiter& waiter, Monotonic now) {
  Waiting waiting{request, *request.key, &waiter,
                  request.secret != nullptr ? *request.secret : std::nullopt, now};
  waiting.request.secret = nullptr;
  waiting.request.key = nullptr;
  waiting.request.group = nullptr;
  return waiting;
}

BackendCache::Acquired BackendCache::acquire(AcquireRequest request, BackendWaiter& waiter) {
  Group& wanted = request.group != nullptr && *request.group != nullptr
                      ? **request.group
                      : group(*request.key, request.node);
  if (request.group != nullptr) *request.group = &wanted;
  notice_limits();
  const Monotonic now = services_.runtime.loop().now();
  UsageCounts::Hold hold = shares_->on_request(wanted, request);
  const bool held = wanted.held && !request.finishes_work;
  const bool is_first = wanted.waiters.empty() && !held;
  // A request that joins the queue is judged again when its turn comes.
  if (shares_->follows_deferred(wanted, request) ||
      (!held && shares_->admit(wanted, request, now, hold) == PoolShares::Verdict::Over)) {
    set_waiting(waiting_ + 1);
    defer(wanted, waiting_for(request, waiter, now));
    return {nullptr, false, std::nullopt, true};
  }
  std::unique_ptr<Backend> idle;
  if (!request.fresh && request.key->replication.empty() && is_first)
    idle = take_idle(wanted, *request.key, request, now);
  if (idle != nullptr && !check_is_due(services_.runtime.config(), idle->released_at, now)) {
    idle->hold = std::move(hold);
    idle->hold.set_holder(admin::Pin::None);
    return {std::move(idle)};
  }
  if (idle == nullptr && !held) {
    auto refused = connector_.cached_failure(wanted.key);
    if (refused && request.lent && can_reuse(request, *request.key)) {
      wanted.reuse_only_until = now + kSaturatedRetry;
    } else if (refused) {
      if (wanted.total > connector_.jobs_of(wanted)) refused->give_up = false;
      note_refusal(wanted, request.secret != nullptr ? *request.secret : std::nullopt, true,
                   refused->login);
      return {nullptr, false, std::move(refused)};
    }
  }
  const bool saturated =
      now < wanted.saturated_until ||
      services_.cluster.nodes().nodes[static_cast<std::size_t>(request.node)].saturated;
  if (idle == nullptr && saturated && !request.awaits_slot()) return {nullptr, true};
  Waiting waiting = waiting_for(request, waiter, now);
  waiting.hold = std::move(hold);
  if (idle == nullptr) return open_or_enqueue(wanted, std::move(waiting));
  set_waiting(waiting_ + 1);
  connector_.check({std::move(idle), std::move(waiting)});
  return {};
}

BackendCache::Acquired BackendCache::open_or_enqueue(Group& group, Waiting waiting) {
  using enum Leases::Answer;
  ledger::LeaseId lease = -1;
  const bool is_first = group.held ? waiting.request.finishes_work : group.waiters.empty();
  const auto answer = is_first ? may_open(group, waiting, lease) : Wait;
  if (answer != Granted && !waiting.request.may_wait) return {nullptr, true};
  ++waiting_;
  if (answer == Granted) {
    open(group, std::move(waiting), lease);
  } else {
    if (answer == NoRoom) refuse_at_once(waiting);
    waiting.hold.leave_statement();
    group.enqueue(std::move(waiting));
    arm_deadlines(group);
    if (!is_first && !group.held && !group.idle.empty())
      serve_later(); // those before it may need another kind
  }
  services_.rows.set_waiting(waiting_);
  return {nullptr, false, std::nullopt, answer == Wait};
}

// Closes the least recently used idle connection. False if there is none.
bool BackendCache::make_room(Group& group, CloseCause cause) {
  if (group.idle.empty()) return false;
  if (leases_.is_evicted(*group.idle.front())) cause = CloseCause::LimitLowered;
  close(take_out(group, group.idle.begin()), cause);
  return true;
}

void BackendCache::close_idle(Group& group, CloseCause cause) {
  while (!group.idle.empty()) close(take_out(group, group.idle.begin()), cause);
}

// A server has no slot left, so its least recently used idle connection is closed.
bool BackendCache::evict_on_server(const BackendGroup& pool) {
  refill_at_ = services_.runtime.loop().now() + kRefillPause;
  Group* victim = nullptr;
  for (auto& [key, group] : groups_) {
    if (group->idle.empty() || !share_server(pool, *group)) continue;
    if (victim == nullptr || group->idle.front()->released_at < victim->idle.front()->released_at)
      victim = group.get();
  }
  return victim != nullptr && make_room(*victim, CloseCause::ServerFull);
}

void BackendCache::evict_on_node(int node) {
  std::vector<const Group*> servers;
  for (const auto& [key, group] : groups_) {
    const auto is_same = [&](const Group* other) { return share_server(*group, *other); };
    if (key.node == node && std::ranges::none_of(servers, is_same)) servers.push_back(group.get());
  }
  for (const Group* server : servers) evict_on_server(*server);
}

std::optional<CloseCause> BackendCache::obstacle_in_pool(const Backend& backend) const {
  const Group& group = *backend.home;
  if (backend.login_change < group.oldest_change) return CloseCause::DefaultsChanged;
  if (is_out_of_date(backend)) return group.outdated_by;
  if (group.paused) return CloseCause::Paused;
  if (is_leftover(backend)) return CloseCause::LimitLowered;
  if (!services_.cluster.keeps_connections(backend.node())) return CloseCause::NodeChanged;
  if (backend.standing() != Standing::Current) return CloseCause::NodeChanged;
  return std::nullopt;
}

std::optional<CloseCause> BackendCache::obstacle_to_reuse(const Backend& backend) const {
  if (!backend.alive()) return backend.close_cause().value_or(CloseCause::ServerClosed);
  if (const auto obstacle = obstacle_in_pool(backend)) return obstacle;
  if (backend.tainted()) return backend.tainted();
  if (!services_.runtime.config().connection_cache || !backend.key().replication.empty())
    return CloseCause::NotPooled;
  if (retires(backend, services_.runtime.loop().now())) return CloseCause::Lifetime;
  return std::nullopt;
}

// A reset would lose what a login event trigger has set, unless the baseline has it.
void BackendCache::check_baseline(Backend& backend) const {
  if (!backend.may_lack_baseline) return;
  const LoginInfo* login = services_.logins.find(backend.key().target());
  if (login == nullptr || !login->defaults_known) return;
  backend.may_lack_baseline = false;
  if (login->has_login_trigger && backend.baseline.kind == Baseline::Kind::Login)
    backend.taint(CloseCause::UnknownState);
}

void BackendCache::release(std::unique_ptr<Backend> backend) {
  backend->hold.reset();
  check_baseline(*backend);
  if (const auto cause = obstacle_to_reuse(*backend)) return discard(std::move(backend), *cause);
  reset(std::move(backend));
}

void BackendCache::give_back(std::unique_ptr<Backend> backend) {
  backend->hold.reset();
  check_baseline(*backend);
  backend->needs_reset |= !can_return_to_baseline(*backend);
  if (backend->needs_reset || services_.runtime.config().server_reset_query_always)
    return release(std::move(backend));
  if (const auto cause = obstacle_to_reuse(*backend)) return discard(std::move(backend), *cause);
  store(std::move(backend), /*quietly=*/true);
}

void BackendCache::reset(std::unique_ptr<Backend> backend) {
  const config::Route& route = *backend->home->route;
  // Only a new login runs a login event trigger again.
  if (route.connect_query.empty() && backend->baseline.kind != Baseline::Kind::Login)
    return discard(std::move(backend), CloseCause::UnknownState);
  std::vector<std::string> list =
      backend->status == 'I' ? route.reset_queries : route.abort_queries;
  backend->needs_reset |=
      std::exchange(backend->ran_code_for, 0) != 0 ||
      (backend->applied == Backend::kAsImage && backend->image == unknown_image());
  if (std::exchange(backend->needs_reset, false) && std::ranges::count(list, "DISCARD ALL") == 0)
    list.emplace_back("DISCARD ALL");
  // What it has set is gone by DISCARD ALL, or may be changed.
  if (!route.connect_query.empty()) {
    if (std::ranges::count(list, "DISCARD ALL") > 0) backend->baseline = {Baseline::Kind::Unknown};
    list.push_back(route.connect_query);
  }
  backend->outside_ddl = backend->current_outside_ddl();
  backend->applied = 0;
  backend->image = nullptr;
  backend->drawn_by = 0;
  backend->owes_baseline = false;
  backend->forget_statements();
  run_reset(std::move(backend), list);
}

void BackendCache::run_reset(std::unique_ptr<Backend> backend,
                             const std::vector<std::string>& list) {
  backend->set_state(BackendState::Resetting);
  Backend* raw = backend.get();
  resetting_.push_back(std::move(backend));
  if (list.empty()) return reset_done(raw, raw->status == 'I');
  std::string messages;
  for (const std::string& query : list) wire::encode_query(messages, query);
  const auto queries = static_cast<int>(list.size());
  InternalQuery::start(
      services_, *raw, std::move(messages), queries, [this, raw](InternalResult& result) {
        if (result.error && !result.lost) {
          log::warning("reset of a connection to node {} failed, closing it: {}", raw->node(),
                       result.error->one_line());
        }
        const bool clean = !result.lost && !result.error && result.status == 'I';
        // The settings of a connection from another child include its last client's.
        if (!clean || raw->baseline.kind != Baseline::Kind::Unknown || raw->applied != 0)
          return reset_done(raw, clean);
        record_baseline(services_, *raw,
                        [this, raw](InternalResult& recorded) { reset_done(raw, !recorded.lost); });
      });
}

void BackendCache::reset_done(Backend* backend, bool clean) {
  const auto it =
      std::ranges::find_if(resetting_, [&](const auto& b) { return b.get() == backend; });
  if (it == resetting_.end()) return;
  std::unique_ptr<Backend> owned = std::move(*it);
  resetting_.erase(it);
  if (!clean) return discard(std::move(owned), CloseCause::ResetFailed);
  store(std::move(owned));
}

bool BackendCache::is_fit_to_cache(const Backend& backend) const {
  const Group& group = *backend.home;
  return WEIR_INVARIANT(backend.input_adds_up()) && WEIR_INVARIANT(backend.alive()) &&
         WEIR_INVARIANT(backend.status == 'I') && WEIR_INVARIANT(!backend.hold) &&
         WEIR_INVARIANT(!backend.needs_reset && !backend.tainted()) &&
         WEIR_INVARIANT(std::cmp_greater(group.total, group.idle.size())) &&
         WEIR_INVARIANT(leases_.is_holder(backend));
}

void BackendCache::store(std::unique_ptr<Backend> backend, bool quietly) {
  Group& group = *backend->home;
  backend->set_state(BackendState::Idle, quietly);
  if (!is_fit_to_cache(*backend)) return discard(std::move(backend), CloseCause::InternalError);
  // The pool can have changed during its login, reset, check or hand-over.
  if (const auto cause = obstacle_in_pool(*backend)) return discard(std::move(backend), *cause);
  if (const Leases::Fate fate = leases_.fate_of(*backend); fate.goes)
    return part_with(std::move(backend), fate.call);
  backend->released_at = group.share.answered_at = services_.runtime.loop().now();
  leases_.note_idle(*backend);
  backend->set_user(idle_watch_.get());
  backend->resume_reading();
  Backend& stored = *backend;
  group.idle.push_back(std::move(backend));
  stored.poke(); // what arrived behind the last answer
  serve_waiters(group);
}

void BackendCache::note_listener(const Backend& backend) {
  shares_->report_listeners(*backend.home);
}

void BackendCache::discard(std::unique_ptr<Backend> backend, CloseCause cause) {
  Group& owner = *backend->home;
  close(std::move(backend), cause);
  serve_waiters(owner);
}

void BackendCache::close(std::unique_ptr<Backend> backend, CloseCause cause,
                         std::string_view reason) {
  const bool pauses_to_stop = cause == CloseCause::Paused &&
                              services_.control.state().shutdown != shmem::PoolerAction::None;
  if (pauses_to_stop || services_.runtime.phase() == Runtime::Phase::FastStop)
    cause = CloseCause::Shutdown;
  const admin::CauseWords& words = admin::words_of(backend->close_cause().value_or(cause));
  log_server_closed(services_.runtime, *backend, reason.empty() ? words.pgbouncer_reason : reason);
  log::print(log::Level::Debug1, {}, "closing the connection to {} (pid {}): {}", backend->name(),
             backend->pid, words.meaning);
  if (WEIR_INVARIANT(backend->home->total > 0)) --backend->home->total;
  backend->hold.reset();
  backend->set_user(nullptr);
  backend->close(cause);
  services_.runtime.loop().destroy_later(std::move(backend));
}

void BackendCache::each_closing(
    const std::function<void(const std::string&, const std::string&, int)>& tell) const {
  for (const auto& [key, group] : groups_) {
    if (group->ending > 0) tell(key.target.database, key.target.user, group->ending);
  }
}

void BackendCache::notice_limits() {
  if (leases_.notice_limits()) close_evicted();
}

} // namespace weir::child

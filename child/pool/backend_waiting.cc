// Those who wait for a connection of the cache, and connections that are opened for them: see
// backend_cache.h.
#include <algorithm>
#include <boost/container/small_vector.hpp>

#include "child/backend/server_log.h"
#include "child/pool/backend_cache.h"
#include "child/pool/pool_shares.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"

namespace weir::child {
namespace {

// Timers are not exact, and many who wait share one.
constexpr Milliseconds kShortest{1};
constexpr std::chrono::seconds kSaturatedPause{1};

// It is in that pool, and has the custom parameters that the request wants.
bool suits(const Backend& backend, const BackendGroup& group, const AcquireRequest& request) {
  return backend.home == &group &&
         setting_fit(backend.custom_settings, request.sets, request.unset) == SettingFit::Suits;
}

} // namespace

void BackendCache::withdraw(BackendWaiter& waiter, Group& group) {
  // It is usually the first. std::erase_if() would move all the others.
  const auto remove_from = [&](std::deque<Waiting>& queue) {
    const auto entry = std::ranges::find(queue, &waiter, &Waiting::waiter);
    if (entry == queue.end()) return false;
    queue.erase(entry);
    --waiting_;
    return true;
  };
  // admit_deferred() removes a queue that has become empty.
  const auto remove_deferred = [&](auto& one) { return remove_from(one.second); };
  if (remove_from(group.waiters)) {
    leases_.waiters_changed(group);
  } else if (std::ranges::none_of(group.deferred, remove_deferred)) {
    waiting_ -= connector_.withdraw(waiter); // the login goes on: the connection will be cached
  }
  services_.rows.set_waiting(waiting_);
}

void BackendCache::withdraw(BackendWaiter& waiter) {
  for (auto& [key, group] : groups_) withdraw(waiter, *group);
}

// From the queue, since nobody is told of anything while it still asks.
void BackendCache::refuse_at_once(Waiting& waiting) {
  waiting.no_room = true;
  waiting.request.deadline = services_.runtime.loop().now();
}

void BackendCache::hand_to(Waiting& waiting, std::unique_ptr<Backend> backend) {
  backend->hold = std::move(waiting.hold);
  backend->hold.set_holder(admin::Pin::None);
  set_waiting(waiting_ - 1);
  waiting.waiter->on_backend(std::move(backend));
}

void BackendCache::defer(Group& group, Waiting waiting) {
  const std::uint64_t statement = waiting.request.statement.fingerprint;
  waiting.hold.reset();
  std::deque<Waiting>& queue = group.deferred[statement];
  const auto later = std::ranges::upper_bound(queue, waiting.since, {}, &Waiting::since);
  queue.insert(later, std::move(waiting));
  if (queue.size() == 1) shares_->publish_deferred(group, statement, queue.front().since);
  arm_deadlines(group);
}

// Moves the deferred requests that are within their share now to their place in the queue. The
// statement with the fewest connections goes first.
void BackendCache::admit_deferred(Group& group) {
  boost::container::small_vector<std::pair<std::int32_t, std::uint64_t>, 4> statements;
  for (const auto& [statement, queue] : group.deferred)
    statements.emplace_back(group.deferred.size() > 1 ? shares_->held_by(group, statement) : 0,
                            statement);
  std::ranges::sort(statements);
  for (const auto& [held, statement] : statements) {
    std::deque<Waiting>& queue = group.deferred[statement];
    // An admitted call counts as a connection of its statement. If it must wait for a sibling's
    // connection, further ones would only keep that sibling from using its others.
    const auto is_admitted = [&, own = statement](const Waiting& one) {
      return one.hold.has_statement() && one.request.statement.fingerprint == own;
    };
    auto admitted = std::ranges::count_if(group.waiters, is_admitted);
    const auto may_admit = [&] { return admitted <= std::ssize(group.idle); };
    for (; !queue.empty() && may_admit(); queue.pop_front()) {
      Waiting& first = queue.front();
      const auto verdict = shares_->admit(group, first.request, first.since, first.hold);
      if (verdict == PoolShares::Verdict::Over) break;
      // Nothing limits how many of these return, so they must not count as connections.
      if (verdict == PoolShares::Verdict::NoShare) first.hold.leave_statement();
      if (verdict == PoolShares::Verdict::Within) ++admitted;
      auto place = group.waiters.end();
      while (place != group.waiters.begin() && first.precedes(*std::prev(place))) --place;
      group.waiters.insert(place, std::move(first));
      group.ask_at = {};
    }
    const bool wants_turn = !queue.empty() && may_admit();
    shares_->publish_deferred(group, statement, wants_turn ? queue.front().since : Monotonic{});
    if (queue.empty()) group.deferred.erase(statement);
  }
}

// Whether a queued request is still within its share when its turn comes.
bool BackendCache::keeps_turn(Group& group, Waiting& next) {
  if (next.hold.has_statement() || next.no_room) return true;
  return !shares_->follows_deferred(group, next.request) &&
         shares_->admit(group, next.request, next.since, next.hold) != PoolShares::Verdict::Over;
}

void BackendCache::serve_waiters(Group& group, bool ask) {
  notice_limits();
  if (!group.deferred.empty()) admit_deferred(group);
  if (connector_.has_jobs() && (ask || !group.idle.empty())) requeue_overdue(group);
  // Who was told to wait asks again when there is news, and not whenever somebody else is served.
  bool may_ask = ask || services_.runtime.loop().now() >= group.ask_at;
  for (std::size_t i = 0; i < group.waiters.size() && (may_ask || !group.idle.empty());) {
    Waiting& next = group.waiters[i];
    if (group.held && !next.request.finishes_work) {
      ++i;
      continue;
    }
    const auto take_next = [&] {
      Waiting waiting = std::move(group.waiters[i]);
      group.waiters.erase(group.waiters.begin() + static_cast<std::ptrdiff_t>(i));
      return waiting;
    };
    const bool was_admitted = next.hold.has_statement();
    if (!keeps_turn(group, next)) {
      defer(group, take_next());
      serve_later(); // the calls behind it counted as demand, and may be deferred too by then
      continue;
    }
    // Who wants a new login has a password to be tried: no other's connection will do.
    if (auto backend =
            next.request.fresh ? nullptr : take_idle(group, next.key, next.request, next.since)) {
      Waiting waiting = take_next();
      if (check_is_due(services_.runtime.config(), backend->released_at,
                       services_.runtime.loop().now())) {
        connector_.check({std::move(backend), std::move(waiting)});
      } else {
        hand_to(waiting, std::move(backend));
      }
      continue;
    }
    ledger::LeaseId lease = -1;
    const bool diverted = group.waiters[i].request.has_alternative &&
                          services_.runtime.loop().now() < group.saturated_until;
    // In a busy pool, the connection is idle only until this loop reaches a request that it suits.
    const bool replaces = group.ending == 0 && may_replace_misfit(group, group.waiters[i]);
    if ((may_ask || replaces) && !group.waiters[i].no_room && !diverted) {
      const auto answer = may_open(group, group.waiters[i], lease);
      may_ask = answer == Leases::Answer::Granted;
      if (answer == Leases::Answer::NoRoom) refuse_at_once(group.waiters[i]);
    }
    if (lease < 0) {
      if (!was_admitted) group.waiters[i].hold.leave_statement();
      if (replaces && group.ending > 0 && i > 0) { // the place that it has freed is its own
        Waiting waiting = take_next();
        waiting.since = group.waiters.front().since;
        group.waiters.push_front(std::move(waiting));
      }
      ++i;
      continue;
    }
    open(group, take_next(), lease);
    if (!group.deferred.empty()) serve_later(); // the next deferred call can have a login too
  }
  leases_.waiters_changed(group);
  if (group.has_requests()) arm_deadlines(group);
}

void BackendCache::serve_later() {
  // Not here: the one who closed it may be in the middle of its work.
  if (!serve_soon_)
    services_.runtime.loop().defer([this] {
      serve_soon_ = false;
      serve_all();
    });
  serve_soon_ = true;
}

void BackendCache::serve_all() {
  if (waiting_ == 0) return;
  for (auto& [key, group] : groups_) {
    if (group->has_requests() || connector_.has_job(*group)) serve_waiters(*group, true);
  }
}

void BackendCache::arm_deadlines(const Group& group) {
  const Monotonic now = services_.runtime.loop().now();
  Monotonic retry = now + (group.deferred.empty() ? kLedgerRetry : PoolShares::kPollPeriod);
  if (!group.waiters.empty() && !group.held) retry = std::min(retry, group.ask_at);
  if (!group.waiters.empty() && group.waiters.back().no_room) retry = now;
  const Monotonic next = std::max(retry, now + kShortest);
  if (deadline_timer_.armed() && deadline_at_ <= next) return;
  deadline_at_ = next;
  deadline_timer_.arm(next - now);
}

void BackendCache::check_deadlines() {
  const Monotonic now = services_.runtime.loop().now();
  struct Expired {
    BackendWaiter* waiter;
    int node;
    AcquireFailure failure;
  };
  std::vector<Expired> expired;
  const auto expire = [&](Group& group, std::deque<Waiting>& queue) {
    using Kind = AcquireFailure::Kind;
    for (auto it = queue.begin(); it != queue.end();) {
      std::optional<AcquireFailure> failure = shares_->review(group, *it);
      // A pool that is still opening connections is not full.
      if (failure && connector_.has_job(group)) failure.reset();
      if (!failure && it->request.deadline <= now) {
        failure = {it->no_room ? Kind::NoRoom : Kind::Timeout, {}, group.refused_by};
        failure->holders = shares_->holders(group);
        if (&queue != &group.waiters)
          failure->overload.fingerprint = it->request.statement.fingerprint;
      }
      if (!failure) {
        ++it;
        continue;
      }
      expired.push_back({it->waiter, group.key.node, std::move(*failure)});
      it = queue.erase(it);
      --waiting_;
    }
  };
  for (auto& [key, group] : groups_) {
    expire(*group, group->waiters);
    for (auto& [statement, queue] : group->deferred) expire(*group, queue);
    leases_.waiters_changed(*group);
    if (!group->has_requests()) continue;
    serve_waiters(*group); // which arms the timer again
  }
  services_.rows.set_waiting(waiting_);
  for (const Expired& one : expired) one.waiter->on_backend_failed(one.node, one.failure);
}

Conversion BackendCache::conversion(const Backend& idle, const AcquireRequest& request,
                                    Monotonic since) {
  if (request.has_converted == nullptr || !*request.has_converted) return {};
  Group& group = *idle.home;
  const Monotonic now = services_.runtime.loop().now();
  Conversion facts{.is_first = false, .waited = now - since, .unused_for = now - idle.released_at};
  for (const Backend* other : services_.backend_rows.backends()) {
    if (other == nullptr || other->key() != idle.key() || !suits(*other, group, request)) continue;
    const Monotonic::duration busy_for = now - other->released_at;
    facts.suitable_busy_for = std::min(busy_for, facts.suitable_busy_for.value_or(busy_for));
  }
  const auto max_pool = services_.runtime.config().max_pool;
  const bool can_take_more = (max_pool == 0 || group.total < max_pool) &&
                             group.total < leases_.capacity(group).value_or(config::kNoLimit);
  facts.sibling_may_help = request.may_wait && can_take_more && idle.key().is_default() &&
                           services_.runtime.config().num_init_children > 1 &&
                           leases_.can_hand_over(group.key.node);
  return facts;
}

const Backend* BackendCache::setting_misfit(const Group& group, const Waiting& waiting) {
  const Backend* oldest = group.idle.empty() ? nullptr : group.idle.front().get();
  const bool is_misfit =
      oldest != nullptr && !suits(*oldest, group, waiting.request) && oldest->key() == waiting.key;
  return is_misfit ? oldest : nullptr;
}

bool BackendCache::may_replace_misfit(const Group& group, const Waiting& waiting) {
  const Backend* misfit = setting_misfit(group, waiting);
  return misfit != nullptr && may_convert(conversion(*misfit, waiting.request, waiting.since));
}

// Closes an idle connection that the request cannot use, unless it should wait for another one.
bool BackendCache::make_room_for(Group& group, const Waiting& waiting) {
  if (setting_misfit(group, waiting) == nullptr) return make_room(group, CloseCause::OtherStartup);
  if (!may_replace_misfit(group, waiting)) return false;
  if (waiting.request.has_converted != nullptr) *waiting.request.has_converted = true;
  return make_room(group, CloseCause::CustomSetting);
}

ledger::OwnLeases BackendCache::own_leases(const Group& group, const Waiting& waiting) const {
  bool any_suits = false;
  bool any_misfits = false;
  for (const Backend* one : services_.backend_rows.backends()) {
    if (one != nullptr && one->home == &group)
      (suits(*one, group, waiting.request) ? any_suits : any_misfits) = true;
  }
  if (!any_misfits) return ledger::OwnLeases::Spare;
  return any_suits || group.ending > 0 ? ledger::OwnLeases::Kept : ledger::OwnLeases::Unsuitable;
}

// Whether a connection may be opened now, with the LEASE for it.
Leases::Answer BackendCache::may_open(Group& group, const Waiting& waiting,
                                      ledger::LeaseId& lease) {
  const AcquireRequest& request = waiting.request;
  const Monotonic since = waiting.since;
  const Monotonic now = services_.runtime.loop().now();
  // A read of a standby goes elsewhere instead of waiting (rule 12), but its pool is in the line:
  // otherwise whoever came first would keep all that a limit allows there.
  const bool in_line = request.may_wait || now >= group.ask_at;
  if (in_line) group.ask_at = now + kLedgerRetry;
  const bool reuses = now < group.reuse_only_until;
  // This child's own connections may all be in long transactions while a sibling's are idle.
  const bool turns_to_siblings =
      now - since >= kSaturatedPause && leases_.can_hand_over(group.key.node);
  const bool reuses_own = reuses && group.total > connector_.jobs_of(group) && !turns_to_siblings;
  // 0: the node's own ceiling, which answers 53300
  const auto max_pool = services_.runtime.config().max_pool;
  if (reuses_own || (max_pool > 0 && group.total >= max_pool && !make_room_for(group, waiting))) {
    group.refused_by = ledger::Limit::None;
    return Leases::Answer::Wait;
  }
  // A request to the ledger then yields a sibling's connection.
  if (!reuses && !connector_.may_login(group.key)) return Leases::Answer::Wait;
  // A request that replaces a connection of its own child needs none from a sibling.
  group.own_leases =
      may_replace_misfit(group, waiting) ? ledger::OwnLeases::Kept : own_leases(group, waiting);
  const Leases::Answer answer = leases_.ask(group, since, in_line, lease);
  if (answer != Leases::Answer::Wait) return answer;
  if (group.ask_again_ms != 0) {
    const Milliseconds later(
        std::max<std::int64_t>(group.ask_again_ms - monotonic_milliseconds(now), 1));
    group.ask_at = std::min(group.ask_at, now + later);
  }
  // What lies idle here does not fit: its place is free when the server has ended it.
  if (group.ending == 0) make_room_for(group, waiting);
  return answer;
}

void BackendCache::open(Group& group, Waiting waiting, ledger::LeaseId lease) {
  ++group.total;
  if (!waiting.request.fresh)
    waiting.secret = services_.credentials.for_server(waiting.key.target(), waiting.secret);
  if (waiting.waiter != nullptr && waiting.key.is_default()) {
    group.secret = waiting.secret;
    group.secret_known = true;
  }
  auto backend = std::make_unique<Backend>(services_, group.key.node, waiting.key);
  backend->home = &group;
  backend->serial = services_.runtime.next_serial();
  backend->generation = group.generation;
  backend->login_change = services_.logins.changes();
  backend->lease = lease;
  backend->is_extra = leases_.extra(group) > 0;
  leases_.bind(*backend);
  services_.backend_rows.register_backend(*backend);
  connector_.open({std::move(backend), std::move(waiting)});
}

void BackendCache::on_connector_done(Connector::Job job, Connector::Outcome outcome,
                                     const LoginFailure& failure) {
  using enum Connector::Outcome;
  Group& group = *job.backend->home;
  if (outcome != LoginFailed && job.backend->standing() == Standing::Superseded)
    return reject(std::move(job), CloseCause::NodeChanged, true);
  switch (outcome) {
  case LoginFailed: return login_failed(std::move(job), failure);
  case CheckPassed: return deliver(std::move(job));
  case CheckFailed: return reject(std::move(job), CloseCause::CheckFailed, true);
  case DefaultsDiffer:
    group.saturated_until = services_.runtime.loop().now() + kSaturatedPause;
    return reject(std::move(job), CloseCause::DefaultsChanged, false);
  case Outdated: return replace_after_comparison(std::move(job));
  case Opened: break;
  }
  note_taken(group);
  group.reuse_only_until = {};
  learn_login(*job.backend);
  if (job.waiting.waiter != nullptr) {
    notice_limits(); // one may have been lowered during the login
    if (leases_.is_evicted(*job.backend))
      return reject(std::move(job), CloseCause::LimitLowered, true);
    job.backend->set_state(BackendState::Busy);
    ++job.backend->uses;
  }
  deliver(std::move(job));
}

// Gives the connection to its waiter, or caches it if there is none.
void BackendCache::deliver(Connector::Job job) {
  if (job.waiting.waiter == nullptr) return store(std::move(job.backend));
  hand_to(job.waiting, std::move(job.backend));
}

// Closes the connection. With `requeue`, a request that may wait returns to the head of the queue.
void BackendCache::reject(Connector::Job job, CloseCause cause, bool requeue) {
  Group& group = *job.backend->home;
  BackendWaiter* waiter = job.waiting.waiter;
  if (waiter != nullptr && requeue && job.waiting.request.may_wait) {
    group.waiters.push_front(std::move(job.waiting));
    arm_deadlines(group);
    waiter = nullptr;
  }
  discard(std::move(job.backend), cause);
  if (waiter == nullptr) return;
  set_waiting(waiting_ - 1);
  waiter->on_backend_failed(group.key.node, {});
}

// The server has the new defaults, so the request gets the next connection there. One that must
// not wait goes to another node only if the pool has no room for that connection.
void BackendCache::replace_after_comparison(Connector::Job job) {
  BackendWaiter* waiter = job.waiting.waiter;
  if (waiter == nullptr || job.waiting.request.may_wait)
    return reject(std::move(job), CloseCause::DefaultsChanged, true);
  Group& group = *job.backend->home;
  discard(std::move(job.backend), CloseCause::DefaultsChanged);
  set_waiting(waiting_ - 1);
  if (open_or_enqueue(group, std::move(job.waiting)).full)
    waiter->on_backend_failed(group.key.node, {});
}

void BackendCache::login_failed(Connector::Job job, const LoginFailure& failure) {
  Group& group = *job.backend->home;
  if (failure.is_refusal()) group.secret_known = false;
  if (can_share_instead(job, failure)) return share_instead(std::move(job), failure);
  // One new login repairs all clients, so the others go on sharing while this one is disconnected.
  const bool was_sharing = group.reuse_only_until != Monotonic{};
  if (was_sharing && failure.error.sqlstate == sqlstate::kInvalidPassword)
    group.reuse_only_until = services_.runtime.loop().now() + kReusePeriod;
  const std::string_view reason = log_server_failure(services_.runtime, *job.backend, failure);
  // A login check without a password has succeeded if it learns the server's method.
  const bool has_learned_method =
      job.waiting.request.evictions && failure.kind == LoginFailure::Kind::NeedPassword;
  close(std::move(job.backend), has_learned_method ? CloseCause::Service : CloseCause::LoginFailed,
        reason);
  note_refusal(group, job.waiting.secret, job.waiting.key.is_default(), failure);
  if (failure.kind == LoginFailure::Kind::Saturated) divert_reads(group);
  if (job.waiting.waiter == nullptr) {
    serve_waiters(group);
  } else {
    attempt_failed(group, std::move(job.waiting), failure);
  }
  if (failure.is_outage()) tell_waiters(group.key, failure);
}

// A password may change or expire, or server_password_command may fail, while the pool's
// connections live on. In session pooling, a connection rarely becomes free. A client with an old
// password tries only one more login, and is then disconnected: its pool has become too small, and
// can grow again only after a client has logged in.
bool BackendCache::can_share_instead(const Connector::Job& job, const LoginFailure& failure) const {
  const config::Route& route = *job.backend->home->route;
  const bool has_old_password = failure.error.sqlstate == sqlstate::kInvalidPassword;
  const Monotonic now = services_.runtime.loop().now();
  const bool may_wait_on =
      now - job.waiting.since < kReusePeriod || now < job.backend->home->reuse_only_until;
  const bool is_excused = failure.kind == LoginFailure::Kind::NoToken ||
                          (route.forces_user() && failure.is_wrong_password()) ||
                          (route.shares_connections() && has_old_password && may_wait_on);
  return is_excused && job.waiting.waiter != nullptr &&
         can_reuse(job.waiting.request, job.waiting.key);
}

// The request can wait for a connection that the pool already has, instead of a new one.
bool BackendCache::can_reuse(const AcquireRequest& request, const BackendKey& key) const {
  const bool takes_any = !request.fresh && key.is_default();
  // RECONNECT closes the earlier ones when they are released.
  const std::int64_t since_ms = services_.control.state().reconnect_at(key.database) / 1000;
  return takes_any && request.awaits_slot() &&
         services_.backend_rows.has_connection(key, request.node, BackendRows::Among::Obtainable,
                                               since_ms);
}

// Requests whose logins are slow return to the queue. The logins go on.
void BackendCache::requeue_overdue(Group& group) {
  const auto has_other_way = [&](const Waiting& one) {
    if (own_leases(group, one) != ledger::OwnLeases::Spare) return false;
    const bool fits_idle =
        !group.idle.empty() && !one.request.fresh && one.key == group.idle.back()->key();
    return fits_idle || (group.route->shares_connections() && can_reuse(one.request, one.key));
  };
  if (auto overdue = connector_.take_overdue_waiter(group, has_other_way)) {
    if (group.idle.empty()) group.reuse_only_until = services_.runtime.loop().now() + kReusePeriod;
    group.waiters.push_front(std::move(*overdue));
  }
}

void BackendCache::share_instead(Connector::Job job, const LoginFailure& failure) {
  Group& group = *job.backend->home;
  if (group.reuse_only_until == Monotonic{})
    log::warning("cannot log in to {} as \"{}\", so the clients of database \"{}\" share the "
                 "existing connections: {}",
                 job.backend->name(), group.key.target.user, group.key.target.database,
                 failure.error.one_line());
  group.reuse_only_until = services_.runtime.loop().now() + kReusePeriod;
  reject(std::move(job), CloseCause::LoginFailed, true);
}

// The server is out of slots: the queued reads, and those of the next moment, use another node.
void BackendCache::divert_reads(Group& group) {
  const Monotonic now = services_.runtime.loop().now();
  group.saturated_until = now + kSaturatedPause;
  refill_at_ = now + kRefillPause;
  for (Waiting& waiting : group.waiters) {
    if (waiting.request.has_alternative) waiting.request.deadline = now;
  }
}

// After 53300. Another program may take a slot that pgweir frees, so the pool's own connections
// first get a moment to come free. True if the other children should make room too.
bool BackendCache::seek_slot(Group& group, Waiting& waiting) {
  const Monotonic now = services_.runtime.loop().now();
  std::optional<std::uint8_t>& evictions = waiting.request.evictions;
  const bool is_patient =
      evictions || (group.route->shares_connections() && now - waiting.since < kSaturatedPause);
  group.ask_at = now + kSaturatedRetry;
  if (is_patient && can_reuse(waiting.request, waiting.key)) {
    group.reuse_only_until = group.ask_at;
    group.ask_at = now + kLedgerRetry; // a sibling then hands one over
    return false;
  }
  if (evictions == 0) return false;
  const bool has_evicted = evict_on_server(group);
  if (has_evicted && evictions) --*evictions;
  return !has_evicted && !evictions;
}

void BackendCache::attempt_failed(Group& group, Waiting waiting, const LoginFailure& failure) {
  const int node = group.key.node;
  AcquireFailure told = connector_.failure_for(group.key, failure);
  if (failure.kind == LoginFailure::Kind::Saturated) {
    // A slot that is given up is free only once the server has noticed: whoever may wait tries
    // again shortly.
    const bool awaits_slot = waiting.request.awaits_slot();
    const bool waits = awaits_slot && waiting.request.deadline > services_.runtime.loop().now();
    // The slots may be held by idle connections of other pools.
    if (seek_slot(group, waiting) &&
        (waits || (waiting.request.has_alternative && group.total == 0)))
      services_.cluster.recall_idle(node);
    if (waits) {
      group.waiters.push_front(std::move(waiting));
      return serve_waiters(group);
    }
    if (!awaits_slot) told.kind = AcquireFailure::Kind::Full;
  }
  // Repeating a wrong password for each waiting client could lock the account.
  std::vector<BackendWaiter*> refused{waiting.waiter};
  if (failure.error.sqlstate == sqlstate::kInvalidPassword && group.total == 0) {
    std::erase_if(group.waiters, [&](const Waiting& other) {
      const bool same =
          other.key == waiting.key && !other.request.fresh &&
          services_.credentials.for_server(other.key.target(), other.secret) == waiting.secret;
      if (same) refused.push_back(other.waiter);
      return same;
    });
    leases_.waiters_changed(group);
  }
  set_waiting(waiting_ - refused.size());
  for (BackendWaiter* waiter : refused) waiter->on_backend_failed(node, told);
  serve_waiters(group);
}

// Those who wait for a connection to that server that nobody has: they ask again, or go elsewhere.
void BackendCache::tell_waiters(const PoolKey& pool, const LoginFailure& failure) {
  const int node = pool.node;
  const AcquireFailure told = connector_.failure_for(pool, failure);
  std::vector<BackendWaiter*> waiters;
  for (auto& [key, group] : groups_) {
    if (!key.same_server(pool) || group->held || group->total > 0 || group->waiters.empty())
      continue;
    for (const Waiting& waiting : group->waiters) waiters.push_back(waiting.waiter);
    group->waiters.clear();
    leases_.waiters_changed(*group);
  }
  set_waiting(waiting_ - waiters.size());
  for (BackendWaiter* waiter : waiters) waiter->on_backend_failed(node, told);
}

} // namespace weir::child

#include "child/pool/backend_cache.h"

#include <fmt/format.h>

#include <algorithm>

#include "child/backend/internal_query.h"
#include "child/pool/hand_over.h"
#include "child/pool/leases.h"
#include "common/base/ascii.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/config.h"
#include "common/wire/backend.h"
#include "common/wire/encode.h"
#include "common/wire/frame.h"

namespace weir::child {
namespace {

constexpr std::chrono::seconds kSaturatedPause{1};
// At idle connections of which the server has something to say, before one is opened instead.
constexpr int kLooks = 16;

// What connect_query has set is gone, or would be when the settings of its last user are reset for
// the next.
bool undoes_connect_query(const Backend& backend) {
  if (backend.home->times.connect_query.empty()) return false;
  if (backend.was_reset || backend.image == nullptr) return backend.was_reset;
  std::string text = lower(backend.home->times.connect_query);
  std::erase(text, ' '); // TIME ZONE
  const auto names = [&text](std::string_view word) {
    return text.find(word) != std::string::npos;
  };
  return std::any_of(backend.image->settings.begin(), backend.image->settings.end(),
                     [&](const StateImage::Setting& setting) {
                       return is_identity(setting.parameter)
                                  ? names("role") || names("authorization")
                                  : names(setting.parameter);
                     });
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
        drop(backend);
        return bytes.size();
      }
      if (header.total() > rest.size()) return taken;
      if (header.tag == 'S') {
        if (const auto parameter =
                wire::parse_parameter_status(rest.subspan(5, header.total() - 5))) {
          backend.parameters.note(parameter->name, parameter->value);
        }
      }
      taken += header.total();
    }
  }
  void on_backend_drained(Backend&) override {}
  void on_backend_lost(Backend& backend, const Error&) override { drop(backend); }

  void drop(Backend& backend) {
    for (auto& [key, group] : cache_.groups_) {
      for (auto it = group->idle.begin(); it != group->idle.end(); ++it) {
        if (it->get() != &backend) continue;
        std::unique_ptr<Backend> dead = std::move(*it);
        group->idle.erase(it);
        dead->close();
        cache_.services_.runtime.loop().destroy_later(std::move(dead));
        if (cache_.looking_) {
          --group->total;
        } else {
          cache_.gone(*group);
        }
        return;
      }
    }
  }

  BackendCache& cache_;
};

BackendCache::BackendCache(const PoolServices& services)
    : services_(services), statements_(secure_random_u32()),
      leases_(std::make_unique<Leases>(services, *this)),
      hand_over_(std::make_unique<HandOver>(services, *this)),
      idle_watch_(std::make_unique<IdleWatch>(*this)) {
  deadline_timer_.set(services.runtime.loop(), [this] { check_deadlines(); });
}

BackendCache::~BackendCache() = default;

BackendGroup& BackendCache::group(const BackendKey& key, int node) {
  PoolKey group_key{key.target(), node};
  auto& slot = groups_[group_key];
  if (!slot) {
    slot = std::make_unique<Group>();
    slot->key = std::move(group_key);
    slot->times = connection_times(services_.runtime.config(), key.database, key.user);
    slot->oldest_change = services_.logins.entry(slot->key.target).oldest_change;
  }
  return *slot;
}

int BackendCache::limit() const {
  const auto max_pool = services_.runtime.config().max_pool;
  // 0: the node's own ceiling, which answers 53300
  return max_pool > 0 ? static_cast<int>(max_pool) : 1 << 30;
}

std::unique_ptr<Backend>
BackendCache::take_out(Group& group, std::vector<std::unique_ptr<Backend>>::iterator which) {
  std::unique_ptr<Backend> backend = std::move(*which);
  group.idle.erase(which);
  return backend;
}

// The one with the wanted state, else a fresh one, else the one that was not used for longest: the
// others may find theirs again.
std::vector<std::unique_ptr<Backend>>::iterator
BackendCache::best_idle(Group& group, const BackendKey& key, const AcquireRequest& request) {
  const auto count = static_cast<std::ptrdiff_t>(group.idle.size());
  const bool oldest_first = services_.runtime.config().server_round_robin;
  auto best = group.idle.end();
  for (std::ptrdiff_t i = 0; i < count; ++i) {
    const auto it = group.idle.begin() + (oldest_first ? i : count - 1 - i);
    // Half of a message that nobody has asked for is nobody's: the rest of it would be taken for an
    // answer.
    const BackendKey& has = (*it)->key(); // its target is the group's
    if (has.fixed != key.fixed || has.replication != key.replication || !(*it)->quiet() ||
        leases_->is_evicted(**it))
      continue;
    if ((*it)->image == request.image) return it;
    // Of those with a state of their own the one that was not used for longest, a fresh one before
    // them.
    const bool fresh = (*it)->image == nullptr;
    if (best == group.idle.end() ||
        (oldest_first ? fresh && (*best)->image != nullptr : (*best)->image != nullptr))
      best = it;
  }
  return best;
}

std::unique_ptr<Backend> BackendCache::take_idle(Group& group, const BackendKey& key,
                                                 const AcquireRequest& request) {
  for (int i = 0; i < kLooks; ++i) {
    const auto best = best_idle(group, key, request);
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
    backend->set_user(nullptr);
    backend->set_state(BackendState::Busy, request.lent);
    leases_->note_in_use(*backend);
    ++backend->uses;
    return backend;
  }
  return nullptr;
}

BackendCache::Acquired BackendCache::acquire(AcquireRequest request, BackendWaiter& waiter) {
  Group& wanted = request.group != nullptr && *request.group != nullptr
                      ? **request.group
                      : group(*request.key, request.node);
  if (request.group != nullptr) *request.group = &wanted;
  notice_limits();
  std::unique_ptr<Backend> idle;
  if (!request.fresh && request.key->replication.empty() && wanted.waiters.empty())
    idle = take_idle(wanted, *request.key, request);
  if (idle != nullptr &&
      !check_is_due(services_.runtime.config(), idle->released_at, services_.runtime.loop().now()))
    return {std::move(idle)};
  if (idle == nullptr) {
    if (auto refused = refused_by_gate(wanted)) {
      note_refusal(wanted, request.secret != nullptr ? *request.secret : std::nullopt, true,
                   refused->login);
      return {nullptr, false, std::move(refused)};
    }
  }
  Waiting waiting{request, *request.key, &waiter,
                  request.secret != nullptr ? *request.secret : std::nullopt};
  waiting.request.secret = nullptr;
  waiting.request.key = nullptr;
  waiting.request.group = nullptr;
  const bool saturated =
      services_.runtime.loop().now() < wanted.saturated_until ||
      services_.cluster.nodes().nodes[static_cast<std::size_t>(request.node)].saturated;
  if (!request.may_wait && saturated) return {nullptr, true};
  waiting.since = services_.runtime.loop().now();
  if (idle != nullptr) {
    ++waiting_;
    check(wanted, std::move(waiting), std::move(idle));
    services_.rows.set_waiting(waiting_);
    return {};
  }
  ledger::LeaseId lease = -1;
  const Opening opening = wanted.waiters.empty()
                              ? may_open(wanted, waiting.request, waiting.since, lease)
                              : Opening::Wait;
  if (opening != Opening::Open && !request.may_wait) return {nullptr, true};
  ++waiting_;
  if (opening == Opening::Open) {
    open(wanted, std::move(waiting), lease);
  } else {
    if (opening == Opening::NoRoom) refuse_at_once(waiting);
    wanted.waiters.push_back(std::move(waiting));
    arm_deadlines(wanted);
  }
  services_.rows.set_waiting(waiting_);
  return {nullptr, false};
}

// A connection of other startup parameters that lies idle in a full group makes room.
bool BackendCache::make_room(Group& group) {
  if (group.idle.empty()) return false;
  std::unique_ptr<Backend> oldest = take_out(group, group.idle.begin());
  oldest->close();
  services_.runtime.loop().destroy_later(std::move(oldest));
  --group.total;
  return true;
}

// Whether a connection may be opened now, with the LEASE for it.
BackendCache::Opening BackendCache::may_open(Group& group, const AcquireRequest& request,
                                             Monotonic since, ledger::LeaseId& lease) {
  // A read of a standby goes elsewhere instead of waiting (rule 12), but its pool is in the line:
  // otherwise whoever came first would keep all that a limit allows there.
  const bool in_line = request.may_wait || services_.runtime.loop().now() >= group.ask_at;
  if (in_line) group.ask_at = services_.runtime.loop().now() + kLedgerRetry;
  if (group.total >= limit() && !make_room(group)) {
    group.refused_by = ledger::Limit::None;
    return Opening::Wait;
  }
  if (!may_login(group.key.node)) return Opening::Wait;
  switch (leases_->ask(group, since, in_line, lease)) {
  case Leases::Answer::Granted: return Opening::Open;
  case Leases::Answer::NoRoom: return Opening::NoRoom;
  case Leases::Answer::Wait: break;
  }
  if (group.ask_again_ms != 0) {
    const Milliseconds later(std::max<std::int64_t>(
        group.ask_again_ms - monotonic_milliseconds(services_.runtime.loop().now()), 1));
    group.ask_at = std::min(group.ask_at, services_.runtime.loop().now() + later);
  }
  // What lies idle here does not fit: its place is free when the server has ended it.
  if (group.ending == 0) make_room(group);
  return Opening::Wait;
}

// The least recently used idle connection to NODE, of whomever, is closed: the server has no slot
// left.
bool BackendCache::evict_on_node(int node) {
  Group* victim = nullptr;
  for (auto& [key, group] : groups_) {
    if (key.node != node || group->idle.empty()) continue;
    if (victim == nullptr || group->idle.front()->released_at < victim->idle.front()->released_at)
      victim = group.get();
  }
  if (victim == nullptr) return false;
  return make_room(*victim);
}

void BackendCache::open(Group& group, Waiting waiting, ledger::LeaseId lease) {
  auto attempt = std::make_unique<Attempt>();
  Attempt* raw = attempt.get();
  ++group.total;
  attempt->group = &group;
  if (!waiting.request.fresh)
    waiting.secret = services_.credentials.for_server(waiting.key.user, waiting.secret);
  attempt->waiting = std::move(waiting);
  attempt->backend = std::make_unique<Backend>(services_, group.key.node, attempt->waiting.key);
  attempt->backend->home = &group;
  attempt->backend->generation = group.generation;
  attempt->backend->login_change = services_.logins.changes();
  attempt->backend->lease = lease;
  leases_->bind(*attempt->backend);
  if (attempt->waiting.waiter != nullptr && attempt->waiting.key.fixed.empty() &&
      attempt->waiting.key.replication.empty()) {
    group.secret = attempt->waiting.secret;
    group.secret_known = true;
  }
  gates_.at(static_cast<std::size_t>(group.key.node)).begun(services_.runtime.loop().now());
  services_.backend_rows.register_backend(*attempt->backend);
  attempt->login = std::make_unique<BackendLogin>(
      services_, *attempt->backend, attempt->waiting.secret,
      [this, raw](const LoginFailure* failure) { attempt_done(raw, failure); });
  attempts_.push_back(std::move(attempt));
  raw->login->start();
}

void BackendCache::attempt_done(Attempt* attempt, const LoginFailure* failure) {
  std::unique_ptr<Attempt> done = take_attempt(attempt);
  if (done == nullptr) return;
  services_.access.record(done->waiting.key, done->waiting.secret, *done->backend, failure);
  services_.runtime.loop().destroy_later(std::move(done->login));
  note_login(done->backend->node(), failure);
  if (failure != nullptr) return login_failed(std::move(done), *failure);
  run_connect_query(std::move(done));
}

void BackendCache::attempt_failed(Group& group, Waiting waiting, const LoginFailure& failure) {
  const int node = group.key.node;
  AcquireFailure told{AcquireFailure::Kind::Login, failure};
  told.give_up = gates_.at(static_cast<std::size_t>(node))
                     .gives_up(services_.runtime.loop().now(),
                               std::chrono::seconds(services_.runtime.config().server_login_retry));
  if (told.give_up) told.login.error = login_has_been_failing(failure.error);
  if (failure.kind == LoginFailure::Kind::Saturated) {
    // A slot that is given up is free only once the server has noticed: whoever may wait tries
    // again shortly.
    evict_on_node(node);
    group.saturated_until = services_.runtime.loop().now() + kSaturatedPause;
    if (waiting.request.may_wait && waiting.request.deadline > services_.runtime.loop().now()) {
      services_.cluster.recall_idle(node);
      group.waiters.push_front(std::move(waiting));
      group.ask_at = services_.runtime.loop().now() + kSaturatedRetry;
      leases_->waiters_changed(group);
      return arm_deadlines(group);
    }
    if (!waiting.request.may_wait) told.kind = AcquireFailure::Kind::Full;
  }
  --waiting_;
  services_.rows.set_waiting(waiting_);
  waiting.waiter->on_backend_failed(node, told);
  serve_waiters(group);
}

bool BackendCache::may_keep(const Backend& backend) const {
  return backend.alive() && !backend.tainted && services_.runtime.config().connection_cache &&
         backend.key().replication.empty() && !is_out_of_date(backend) &&
         services_.cluster.keeps_connections(backend.node()) &&
         !retires(backend, services_.runtime.loop().now());
}

void BackendCache::release(std::unique_ptr<Backend> backend) {
  if (!may_keep(*backend)) return discard(std::move(backend));
  reset(std::move(backend));
}

void BackendCache::give_back(std::unique_ptr<Backend> backend) {
  if (services_.runtime.config().server_reset_query_always || undoes_connect_query(*backend))
    return release(std::move(backend));
  if (!may_keep(*backend)) return discard(std::move(backend));
  backend->set_state(BackendState::Idle, true);
  Group& owner = *backend->home;
  store(owner, std::move(backend));
}

void BackendCache::reset(std::unique_ptr<Backend> backend) {
  std::string messages;
  int queries = 0;
  for (const std::string& query : services_.runtime.config().reset_query_list) {
    if (query == "ABORT" && backend->status == 'I') continue;
    wire::encode_query(messages, query);
    ++queries;
  }
  // What it has set is gone by DISCARD ALL, or may be changed.
  if (const std::string& made_by = backend->home->times.connect_query; !made_by.empty()) {
    wire::encode_query(messages, made_by);
    ++queries;
  }
  backend->set_state(BackendState::Resetting);
  backend->applied = 0;
  backend->image = nullptr;
  backend->drawn_by = 0;
  backend->was_reset = false;
  backend->forget_statements();
  Backend* raw = backend.get();
  resetting_.push_back(std::move(backend));
  if (queries == 0) return reset_done(raw, raw->status == 'I');
  InternalQuery::start(services_, *raw, std::move(messages), queries,
                       [this, raw](InternalResult& result) {
                         if (result.error && !result.lost) {
                           log::warning("reset of a connection to node {} failed, closing it: {}",
                                        raw->node(), result.error->one_line());
                         }
                         reset_done(raw, !result.lost && !result.error && result.status == 'I');
                       });
}

void BackendCache::reset_done(Backend* backend, bool clean) {
  const auto it = std::find_if(resetting_.begin(), resetting_.end(),
                               [&](const auto& b) { return b.get() == backend; });
  if (it == resetting_.end()) return;
  std::unique_ptr<Backend> owned = std::move(*it);
  resetting_.erase(it);
  if (!clean) return discard(std::move(owned));
  owned->set_state(BackendState::Idle);
  Group& owner = *owned->home;
  store(owner, std::move(owned));
}

void BackendCache::store(Group& group, std::unique_ptr<Backend> backend) {
  // since it was reset, asked or sent here
  if (is_out_of_date(*backend)) return discard(std::move(backend));
  if (const Leases::Fate fate = leases_->fate_of(group, *backend); fate.goes)
    return part_with(std::move(backend), fate.call);
  backend->released_at = services_.runtime.loop().now();
  leases_->note_idle(*backend);
  backend->set_user(idle_watch_.get());
  backend->resume_reading();
  Backend& stored = *backend;
  group.idle.push_back(std::move(backend));
  stored.poke(); // what arrived behind the last answer
  serve_waiters(group);
}

void BackendCache::discard(std::unique_ptr<Backend> backend) {
  Group& owner = *backend->home;
  backend->set_user(nullptr);
  backend->close();
  services_.runtime.loop().destroy_later(std::move(backend));
  gone(owner);
}

// LOGINS: not those that are asked something before they are used.
void BackendCache::give_up_attempts(int node, bool logins, const Error& why) {
  std::vector<Backend*> connecting;
  for (const auto& attempt : attempts_) {
    if ((!logins || attempt->login != nullptr) && attempt->backend->node() == node)
      connecting.push_back(attempt->backend.get());
  }
  for (Backend* backend : connecting) {
    const bool still =
        std::any_of(attempts_.begin(), attempts_.end(),
                    [backend](const auto& attempt) { return attempt->backend.get() == backend; });
    if (still) backend->give_up(why);
  }
}

void BackendCache::node_has_moved(int node) {
  for (auto& [key, group] : groups_) {
    if (key.node == node) ++group->generation;
  }
  give_up_attempts(node, false,
                   make_error(sqlstate::kConnectionFailure,
                              fmt::format("node {} has another address now", node)));
  drop_node(node);
}

// Whoever waits for a new connection there would wait for all of connect_timeout.
void BackendCache::give_up_logins(int node) {
  give_up_attempts(node, true,
                   make_error(sqlstate::kConnectionFailure,
                              fmt::format("node {} is not usable any more", node)));
}

void BackendCache::drop_node(int node) {
  give_up_logins(node);
  for (auto& [key, group] : groups_) {
    if (key.node != node) continue;
    while (make_room(*group)) {
    }
  }
}

void BackendCache::drop_idle() {
  for (auto& [key, group] : groups_) {
    while (make_room(*group)) {
    }
  }
}

bool BackendCache::has_idle() const {
  return std::any_of(groups_.begin(), groups_.end(),
                     [](const auto& g) { return !g.second->idle.empty(); });
}

void BackendCache::each_closing(
    const std::function<void(const std::string&, const std::string&, int)>& tell) const {
  for (const auto& [key, group] : groups_) {
    if (group->ending > 0) tell(key.target.database, key.target.user, group->ending);
  }
}

} // namespace weir::child

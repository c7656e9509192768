// The child's private cache of server connections: at most max_pool a (database, user, node), LRU
// among the idle ones, a fair queue of those who wait. Nothing in it is shared: no lock on the
// query path.
#pragma once

#include <functional>
#include <map>

#include "child/pool/connector.h"
#include "child/pool/leases.h"
#include "child/pool/setting_fit.h"
#include "child/protocol/statement_registry.h"

namespace weir::child {

class HandOver;
class PoolShares;

class BackendCache {
public:
  explicit BackendCache(const PoolServices& services);
  ~BackendCache();

  Leases& leases() { return leases_; }
  LockQueues& lock_queues() { return lock_queues_; }
  HandOver& hand_over() { return *hand_over_; }
  StateImages& images() { return images_; }
  StatementRegistry& statements() { return statements_; }

  // An idle connection at once; or full: none is free and the request may not wait; or failure: the
  // server cannot be reached, and is not tried now; else the waiter is told later.
  struct Acquired {
    std::unique_ptr<Backend> backend;
    bool full = false;
    std::optional<AcquireFailure> failure = std::nullopt;
    bool queued = false; // it waits for a connection that is in use
  };
  Acquired acquire(AcquireRequest request, BackendWaiter& waiter);
  // `group` is the one that acquire() has found. Without it, all are searched.
  void withdraw(BackendWaiter& waiter, BackendGroup& group);
  void withdraw(BackendWaiter& waiter);
  const Connector& connector() const { return connector_; }
  // Takes back a connection that no session uses any more: reset, then cached, handed on or closed.
  void release(std::unique_ptr<Backend> backend);
  // Takes back a connection that is lent by the transaction, with the state that its image tells:
  // no reset. Nothing is under way on it, and nothing of the session is left there that the image
  // does not tell.
  void give_back(std::unique_ptr<Backend> backend);
  // Closes a connection that was handed out. One that has ended already keeps its own cause.
  void discard(std::unique_ptr<Backend> backend, CloseCause cause);
  // A session has begun to keep this connection because it listens.
  void note_listener(const Backend& backend);
  // Closes what is idle on NODE (it is down or was re-addressed); a busy one
  // ends with its session.
  void drop_node(int node);
  // Closes one idle connection to that pool's server. False if there is none.
  bool evict_on_server(const BackendGroup& pool);
  // The same for another child. For kDirectNode, it applies to each server of an entry.
  void evict_on_node(int node);
  // NODE takes no new connections: nobody waits for one there.
  void give_up_logins(int node);
  void drop_idle();
  void drop_idle(const std::function<bool(std::string_view database)>& unwanted);
  // Removes the pair's groups, unless one has a connection or a waiter (false).
  bool forget_pair(const DatabaseTarget& target);
  // NODE is another server now: none of its connections is used again, and none that is being
  // opened.
  void node_has_moved(int node);
  // connection_life_time and connection_max_age; once a second.
  void sweep(Monotonic now);
  // What was opened by settings that have changed since is not used again.
  // With `reconnect`, that applies to all connections.
  void config_changed(bool reconnect);
  // Applies PAUSE, RESUME, SUSPEND and RECONNECT.
  void control_changed();
  // Retires direct connections to addresses that their host name has lost, and idle connections to
  // servers that their address has left. Also keeps the names that are in use resolved.
  void check_addresses();
  // Health has found the node usable again: no pause any more.
  void node_is_back(int node);
  // The standbys have refused one client's password, which says nothing about the pool's others.
  void forget_refusals(const DatabaseTarget& target);
  // BACKEND, which is handed out, was opened by settings that have changed since.
  static bool is_out_of_date(const Backend& backend) {
    return backend.generation != backend.home->generation ||
           backend.login_change < backend.home->oldest_change;
  }
  // The login defaults have changed: no new session gets a connection that is open now.
  void login_has_changed(const LoginInfo& info);

  // Gives up what other children or lowered limits ask for, and serves those who wait for the
  // ledger.
  void obey_ledger();
  // Limits that were set at run time since hold for what is idle from now on.
  void notice_limits();

  BackendGroup& group(const BackendKey& key, int node);
  // A connection that a sibling has handed over, Busy; with prepared statements that this process
  // does not know.
  void take_in(std::unique_ptr<Backend> backend, bool has_statements);
  // Counts a connection that a session has brought through an upgrade, whatever the limits are.
  // False if the ledger has no room.
  bool adopt_held(Backend& backend);
  // What was to go to a sibling: it is closed already, or nobody took it.
  void handed_away(std::unique_ptr<Backend> backend);

  // Tells, by database and user, of closed connections that their server has not ended yet.
  void
  each_closing(const std::function<void(const std::string&, const std::string&, int)>& tell) const;

private:
  static constexpr Milliseconds kSaturatedRetry{200};
  static constexpr Milliseconds kLedgerRetry{50};
  static constexpr Milliseconds kReusePeriod{2000};
  static constexpr Milliseconds kRefillPause{10'000};

  using Group = BackendGroup;
  using Waiting = BackendGroup::Waiting;
  class IdleWatch;

  static Waiting waiting_for(const AcquireRequest& request, BackendWaiter& waiter, Monotonic now);
  std::unique_ptr<Backend> take_idle(Group& group, const BackendKey& key,
                                     const AcquireRequest& request, Monotonic since);
  std::vector<std::unique_ptr<Backend>>::iterator
  best_idle(Group& group, const BackendKey& key, const AcquireRequest& request, Monotonic since);
  static std::unique_ptr<Backend> take_out(Group& group,
                                           std::vector<std::unique_ptr<Backend>>::iterator which);
  // Why the connection cannot be cached; nothing if it can.
  std::optional<CloseCause> obstacle_to_reuse(const Backend& backend) const;
  void check_baseline(Backend& backend) const;
  // The part of that which can change while the pool has the connection.
  std::optional<CloseCause> obstacle_in_pool(const Backend& backend) const;
  bool is_leftover(const Backend& backend) const {
    return backend.is_extra && leases_.extra(*backend.home) == 0;
  }
  bool is_fit_to_cache(const Backend& backend) const;
  // Makes the connection idle in its pool. For `quietly`, see Backend::set_state().
  void store(std::unique_ptr<Backend> backend, bool quietly = false);
  void reset(std::unique_ptr<Backend> backend);
  void run_reset(std::unique_ptr<Backend> backend, const std::vector<std::string>& list);
  void reset_done(Backend* backend, bool clean);
  // Unlike discard(), it does not serve the waiters. `reason` replaces the cause's words in the
  // log.
  void close(std::unique_ptr<Backend> backend, CloseCause cause, std::string_view reason = {});
  bool make_room(Group& group, CloseCause cause);
  void close_idle(Group& group, CloseCause cause);

  // (backend_waiting.cc)
  // `idle` does not suit the request, which has waited `since`.
  Conversion conversion(const Backend& idle, const AcquireRequest& request, Monotonic since);
  // The connection that make_room() would close, if its custom parameters do not suit the request.
  static const Backend* setting_misfit(const Group& group, const Waiting& waiting);
  bool may_replace_misfit(const Group& group, const Waiting& waiting);
  bool make_room_for(Group& group, const Waiting& waiting);
  ledger::OwnLeases own_leases(const Group& group, const Waiting& waiting) const;
  Leases::Answer may_open(Group& group, const Waiting& waiting, ledger::LeaseId& lease);
  Acquired open_or_enqueue(Group& group, Waiting waiting);
  void open(Group& group, Waiting waiting, ledger::LeaseId lease);
  void on_connector_done(Connector::Job job, Connector::Outcome outcome,
                         const LoginFailure& failure);
  void requeue_logins(Group& group);
  void deliver(Connector::Job job);
  void reject(Connector::Job job, CloseCause cause, bool requeue);
  void replace_after_comparison(Connector::Job job);
  void login_failed(Connector::Job job, const LoginFailure& failure);
  bool seek_slot(Group& group, Waiting& waiting);
  void attempt_failed(Group& group, Waiting waiting, const LoginFailure& failure);
  bool can_share_instead(const Connector::Job& job, const LoginFailure& failure) const;
  bool can_reuse(const AcquireRequest& request, const BackendKey& key) const;
  void requeue_overdue(Group& group);
  void share_instead(Connector::Job job, const LoginFailure& failure);
  void divert_reads(Group& group);
  void tell_waiters(const PoolKey& pool, const LoginFailure& failure);
  void refuse_at_once(Waiting& waiting);
  // ASK: there is news from the ledger.
  void serve_waiters(Group& group, bool ask = false);
  void hand_to(Waiting& waiting, std::unique_ptr<Backend> backend);
  void defer(Group& group, Waiting waiting);
  void admit_deferred(Group& group);
  bool keeps_turn(Group& group, Waiting& next);
  void serve_later();
  void serve_all();
  void arm_deadlines(const Group& group);
  void check_deadlines();
  void set_waiting(std::size_t count) { services_.rows.set_waiting(waiting_ = count); }

  // (backend_upkeep.cc)
  // The connection's time is over: it is closed now, which puts off the others.
  static bool retires(const Backend& backend, Monotonic now);
  void open_spare(Group& group, const std::optional<auth::Secret>& secret, ledger::LeaseId lease);
  void apply_control(Group& group) const;
  void add_forced_pools();
  void keep_minimum(Monotonic now);
  void note_refusal(Group& group, const std::optional<auth::Secret>& secret, bool usual,
                    const LoginFailure& failure);
  void note_taken(Group& group);
  void ask_refusing(Monotonic now);
  void learn_login(Backend& backend);
  void close_evicted();
  void audit() const;
  void part_with(std::unique_ptr<Backend> backend, const std::optional<ledger::CallIn>& call);

  const PoolServices& services_;
  StateImages images_;
  StatementRegistry statements_;
  LockQueues lock_queues_{services_};
  Leases leases_;
  std::unique_ptr<PoolShares> shares_;
  std::unique_ptr<HandOver> hand_over_;
  std::map<PoolKey, std::unique_ptr<Group>> groups_;
  // Entries with a forced user and min_pool_size, whose pools exist without a client.
  std::optional<std::vector<std::string>> forced_entries_;
  Connector connector_;
  std::vector<std::unique_ptr<Backend>> resetting_;
  std::unique_ptr<IdleWatch> idle_watch_;
  Timer deadline_timer_{services_.runtime.loop(), [this] { check_deadlines(); }};
  Monotonic deadline_at_{};
  Monotonic refill_at_{}; // a server was full, so min_pool_size waits until then
  std::size_t waiting_ = 0;
  bool serve_soon_ = false;
  bool looking_ = false; // at an idle connection that somebody is about to get
};

} // namespace weir::child

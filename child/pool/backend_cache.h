// The child's private cache of server connections: at most max_pool a (database, user, node), LRU
// among the idle ones, a fair queue of those who wait. Nothing in it is shared: no lock on the
// query path.
#pragma once

#include <functional>
#include <map>

#include "child/pool/backend_group.h"
#include "child/pool/pool_services.h"
#include "child/protocol/statement_registry.h"

namespace weir::child {

class HandOver;
class InternalQuery;
class Leases;
struct InternalResult;

class BackendCache {
public:
  explicit BackendCache(const PoolServices& services);
  ~BackendCache();

  Leases& leases() { return *leases_; }
  HandOver& hand_over() { return *hand_over_; }
  StateImages& images() { return images_; }
  StatementRegistry& statements() { return statements_; }

  // An idle connection at once; or full: none is free and the request may not wait; or failure: the
  // server cannot be reached, and is not tried now; else the waiter is told later.
  struct Acquired {
    std::unique_ptr<Backend> backend;
    bool full = false;
    std::optional<AcquireFailure> failure = std::nullopt;
  };
  Acquired acquire(AcquireRequest request, BackendWaiter& waiter);
  void withdraw(BackendWaiter& waiter);
  // Takes back a connection that no session uses any more: reset, then cached, handed on or closed.
  void release(std::unique_ptr<Backend> backend);
  // Takes back a connection that is lent by the transaction, with the state that its image tells:
  // no reset. Nothing is under way on it, and nothing of the session is left there that the image
  // does not tell.
  void give_back(std::unique_ptr<Backend> backend);
  // Closes a connection that was handed out.
  void discard(std::unique_ptr<Backend> backend);
  // Closes what is idle on NODE (it is down, was re-addressed, or has no slot left); a busy one
  // ends with its session.
  void drop_node(int node);
  // NODE takes no new connections: nobody waits for one there.
  void give_up_logins(int node);
  void drop_idle();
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
  // Health has found the node usable again: no pause any more.
  void node_is_back(int node);
  // BACKEND, which is handed out, was opened by settings that have changed since.
  static bool is_out_of_date(const Backend& backend) {
    return backend.generation != backend.home->generation ||
           backend.login_change < backend.home->oldest_change;
  }
  // The login defaults have changed: no new session gets a connection that is open now.
  void login_has_changed(const LoginInfo& info);

  // Takes the pair's login facts from a sibling's unused connection, if none are known yet.
  void learn_from_sibling(Backend& backend);

  // Gives up what other children or lowered limits ask for, and serves those who wait for the
  // ledger.
  void obey_ledger();
  // Limits that were set at run time since hold for what is idle from now on.
  void notice_limits();
  // A connection of GROUP is not counted any more.
  void lease_is_back(BackendGroup& group);

  BackendGroup& group_for(const Backend& backend);
  // A connection that a sibling has handed over, Busy; with prepared statements that this process
  // does not know.
  void take_in(std::unique_ptr<Backend> backend, bool has_statements);
  // What was to go to a sibling: it is closed already, or nobody took it.
  void handed_away(std::unique_ptr<Backend> backend);

  std::size_t waiting() const { return waiting_; }
  bool has_idle() const;
  // Tells, by database and user, of closed connections that their server has not ended yet.
  void
  each_closing(const std::function<void(const std::string&, const std::string&, int)>& tell) const;

private:
  static constexpr Milliseconds kSaturatedRetry{200};
  static constexpr Milliseconds kLedgerRetry{50};

  using Group = BackendGroup;
  using Waiting = BackendGroup::Waiting;
  struct Attempt {
    Group* group = nullptr;
    Waiting waiting; // whose attempt it is; waiter null: withdrawn
    std::unique_ptr<Backend> backend;
    // null: it is asked something before it is used (ask_first)
    std::unique_ptr<BackendLogin> login;

    InternalQuery* query = nullptr;
    Timer deadline;
  };
  class IdleWatch;

  Group& group(const BackendKey& key, int node);
  int limit() const;
  std::unique_ptr<Backend> take_idle(Group& group, const BackendKey& key,
                                     const AcquireRequest& request);
  std::vector<std::unique_ptr<Backend>>::iterator best_idle(Group& group, const BackendKey& key,
                                                            const AcquireRequest& request);
  static std::unique_ptr<Backend> take_out(Group& group,
                                           std::vector<std::unique_ptr<Backend>>::iterator which);
  bool may_keep(const Backend& backend) const; // asked when it is given back
  bool make_room(Group& group);
  enum class Opening { Open, Wait, NoRoom };
  Opening may_open(Group& group, const AcquireRequest& request, Monotonic since,
                   ledger::LeaseId& lease);
  void refuse_at_once(Waiting& waiting);
  bool evict_on_node(int node);
  void give_up_attempts(int node, bool logins, const Error& why);
  void close_evicted();
  void open(Group& group, Waiting waiting, ledger::LeaseId lease);
  void attempt_done(Attempt* attempt, const LoginFailure* failure);
  void attempt_failed(Group& group, Waiting waiting, const LoginFailure& failure);
  void store(Group& group, std::unique_ptr<Backend> backend);
  void reset(std::unique_ptr<Backend> backend);
  void reset_done(Backend* backend, bool clean);
  // ASK: there is news from the ledger.
  void serve_waiters(Group& group, bool ask = false);
  void part_with(std::unique_ptr<Backend> backend, const std::optional<ledger::CallIn>& call);
  void serve_all();
  void gone(Group& group);
  void keep_minimum(Monotonic now);
  void arm_deadlines(const Group& group);
  void check_deadlines();

  // (backend_upkeep.cc)
  // The connection's time is over: it is closed now, which puts off the others.
  static bool retires(const Backend& backend, Monotonic now);
  std::unique_ptr<Attempt> take_attempt(Attempt* attempt);
  bool may_login(int node) const;
  void note_login(int node, const LoginFailure* failure);
  std::optional<AcquireFailure> refused_by_gate(const Group& group) const;
  void tell_waiters(int node, const LoginFailure& failure);
  void ask_first(std::unique_ptr<Attempt> attempt, std::string_view text,
                 std::function<void(std::unique_ptr<Attempt>&, InternalResult*)> then);
  void run_connect_query(std::unique_ptr<Attempt> attempt);
  void lost_while_asked(std::unique_ptr<Attempt>& attempt, bool answered, std::string_view what);
  // (backend_refusals.cc)
  void note_refusal(Group& group, const std::optional<auth::Secret>& secret, bool usual,
                    const LoginFailure& failure);
  void note_taken(Group& group);
  void ask_refusing(Monotonic now);
  // (backend_defaults.cc)
  void learn_login(Backend& backend);
  bool must_compare(const Attempt& attempt) const;
  void compare_defaults(std::unique_ptr<Attempt> attempt);
  void attempt_ready(std::unique_ptr<Attempt> attempt);
  // What ATTEMPT has opened is over a limit that was lowered meanwhile: whoever it was for waits
  // again.
  void attempt_too_late(std::unique_ptr<Attempt> attempt);
  void login_failed(std::unique_ptr<Attempt> attempt, const LoginFailure& failure);
  void check(Group& group, Waiting waiting, std::unique_ptr<Backend> backend);
  void checked(std::unique_ptr<Attempt>& attempt, bool good);
  void serve_later();

  const PoolServices& services_;
  StateImages images_;
  StatementRegistry statements_;
  std::unique_ptr<Leases> leases_;
  std::unique_ptr<HandOver> hand_over_;
  std::map<PoolKey, std::unique_ptr<Group>> groups_;
  std::vector<std::unique_ptr<Attempt>> attempts_;
  std::array<LoginGate, shmem::kMaxNodes> gates_; // by node
  std::vector<std::unique_ptr<Backend>> resetting_;
  std::unique_ptr<IdleWatch> idle_watch_;
  Timer deadline_timer_;
  Monotonic deadline_at_{};
  std::size_t waiting_ = 0;
  bool serve_soon_ = false;
  bool looking_ = false; // at an idle connection that somebody is about to get
};

} // namespace weir::child

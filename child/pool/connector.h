// Makes server connections ready for use, and paces the logins to each node:
//
//   new connection:  log in -> identify a standby -> connect_query -> compare its defaults
//   idle connection: server_check_query
//
// Each step is limited by connect_timeout. Connector owns a connection and its request until it
// returns both, whatever the outcome. Counting, caching and closing are the caller's job.
#pragma once

#include <list>
#include <map>

#include "child/pool/backend_group.h"
#include "child/pool/pool_services.h"

namespace weir::child {

struct InternalResult;

class Connector {
public:
  using Waiting = BackendGroup::Waiting;
  enum class Outcome {
    Opened,
    LoginFailed,
    CheckPassed,
    CheckFailed,    // server_check_query, or connect_query if the entry has another host to try
    Outdated,       // its login may predate a change of the defaults, which the next one will have
    DefaultsDiffer, // a standby has other defaults than the primary is known to have
  };
  struct Job {
    std::unique_ptr<Backend> backend; // `home` is set
    Waiting waiting;                  // the waiter is null if there is none or it has withdrawn
  };
  // The failure is set for LoginFailed. Never called from inside open() or check().
  using Done = std::function<void(Job, Outcome, const LoginFailure&)>;

  // More concurrent logins to one node would only compete for the server's CPUs.
  static constexpr int kMaxLogins = 16;
  static constexpr Milliseconds kSlowLogin{200};

  // `on_capacity` is called when may_login() or take_overdue_waiter() may have a new result.
  Connector(const PoolServices& services, Done done, std::function<void()> on_capacity)
      : services_(services), done_(std::move(done)), on_capacity_(std::move(on_capacity)) {}

  void open(Job job);
  void check(Job job);
  // The waiter's jobs continue without it. Returns their number.
  std::size_t withdraw(const BackendWaiter& waiter);
  // Fails the node's jobs now; with `logins_only`, just those that have not logged in yet.
  void abort(int node, bool logins_only, const Error& reason);
  int jobs_of(const BackendGroup& group) const;
  // The jobs for which a request waits.
  std::size_t waiters() const;
  bool has_job(const BackendGroup& group) const { return jobs_of(group) > 0; }
  bool has_jobs() const { return !attempts_.empty(); }
  // The first chosen request whose login is slow. The login continues without it.
  std::optional<Waiting> take_overdue_waiter(const BackendGroup& group,
                                             const std::function<bool(const Waiting&)>& chosen);
  // The requests that a PAUSE holds back. Their jobs continue without them.
  std::vector<Waiting> take_pausable_waiters(const BackendGroup& group);

  // These apply to the pool's server: its node, or the hosts of its direct entry.
  bool may_login(const PoolKey& pool) const;
  bool is_failing(const PoolKey& pool) const { return gate(pool).failing(); }
  bool gives_up(const PoolKey& pool) const {
    return gate(pool).gives_up(now(), services_.runtime.login_wait());
  }
  bool has_outage() const { return !gates_.empty(); }
  // Set while logins are paused after a failure (server_login_retry).
  std::optional<AcquireFailure> cached_failure(const PoolKey& pool) const;
  // What waiters are told about a failed login.
  AcquireFailure failure_for(const PoolKey& pool, const LoginFailure& failure) const;
  void end_pause(const PoolKey& pool) { gates_.erase(server_of(pool)); }

private:
  struct Attempt : Job {
    std::unique_ptr<BackendLogin> login; // null after the login
    std::unique_ptr<Timer> overdue{};
  };

  using Server = std::pair<int, std::string>; // the node, and the name of a direct entry
  static Server server_of(const PoolKey& pool) {
    return {pool.node, pool.node == shmem::kDirectNode ? pool.target.database : ""};
  }
  static Waiting take_waiter(Job& job);
  LoginGate gate(const PoolKey& pool) const;
  Monotonic now() const { return services_.runtime.loop().now(); }
  void on_login(Attempt& attempt, const LoginFailure* failure);
  void update_gate(const PoolKey& pool, const LoginFailure* failure);
  void identify(Attempt& attempt);
  void refuse_other_server(Attempt& attempt);
  void run_connect_query(Attempt& attempt);
  void connect_query_failed(Attempt& attempt, const Error& cause);
  void read_baseline(Attempt& attempt);
  bool skip_host(Backend& backend);
  void compare_defaults(Attempt& attempt);
  Outcome judge_defaults(Backend& backend, LoginInfo& info, std::string_view fingerprint);
  void query(Attempt& attempt, std::string_view sql, std::function<void(InternalResult&)> then);
  void query_lost(Attempt& attempt, const InternalResult& result, std::string_view what);
  void finish(Attempt& attempt, Outcome outcome, const LoginFailure& failure = {});

  const PoolServices& services_;
  Done done_;
  std::function<void()> on_capacity_;
  std::list<Attempt> attempts_;
  NodeMask other_results_;            // the last comparison there was logged
  std::map<Server, LoginGate> gates_; // of the servers that are failing
};

} // namespace weir::child

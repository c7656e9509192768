// One login on a short-lived connection outside the pool, which records in AccessCache whether the
// server accepts these credentials. It belongs to no client (rule 47): all that have the
// credentials share it, and it goes on when they leave. One child at a time runs it.
#pragma once

#include <map>

#include "child/backend/unpooled_connection.h"
#include "child/login/login_renewal.h"
#include "child/login/pool_request.h"

namespace weir::child {

// The node whose answer counts. -1 if there is none, or during PAUSE.
int deciding_node(const LoginServices& services, const BackendKey& key);
// For a login that a standby has accepted, but that proves nothing about the primary.
Error login_needs_primary();

class LoginProbe {
public:
  enum class State : std::uint8_t {
    Queued, // for another child's probe, or a service connection
    Running,
    Answered,   // see AccessCache; without a verdict there, ask again
    Refused,    // see failure()
    Unanswered, // the server is full or out of reach; see failure()
  };

  LoginProbe(const LoginServices& services, BackendKey key, std::optional<auth::Secret> secret,
             int node);
  ~LoginProbe() { release_claim(); }
  LoginProbe(const LoginProbe&) = delete;
  LoginProbe& operator=(const LoginProbe&) = delete;

  State state() const { return state_; }
  bool has_ended() const { return state_ > State::Running; }
  const LoginFailure& failure() const { return failure_; }
  int node() const { return node_; }
  // Clients should not wait for it if they have another way.
  bool is_overdue(Milliseconds patience = kSlowVerdict) const;
  // A new client needs another probe. A server that could not answer gets a rest first.
  bool is_spent() const;
  bool runs_on(const ServerGroupPtr& servers) const {
    return slot_ != nullptr && servers_ == servers;
  }
  // Without clients, it would only try a password that has never worked.
  bool is_speculative() const {
    return state_ == State::Queued && !services_.access.find_expired(id_);
  }
  // Saves its first client a poll. Called from the event loop. False for any later client.
  bool notify_first(std::function<void()> ended);

private:
  Monotonic now() const { return services_.runtime.loop().now(); }
  bool is_misdirected() const;
  void poll();
  void open();
  void on_login(const LoginFailure* failure);
  void compare_defaults();
  void close();
  void check_privileges();
  void ask_on_pooled_connection();
  std::string privilege_query() const;
  void on_privileges(const QueryRows& rows);
  void conclude(const LoginFailure* failure);
  void finish(State state);
  void release_claim();

  const LoginServices& services_;
  const BackendKey key_;
  const std::optional<auth::Secret> secret_;
  const int node_;
  const AccessCache::Id id_;
  const config::RoutePtr route_ = route_of(services_, key_);
  const ServerGroupPtr servers_ = services_.groups.of(*route_);
  const Monotonic began_ = now();
  Monotonic ended_{};
  State state_ = State::Queued;
  LoginFailure failure_;
  bool has_claim_ = false;
  std::function<void()> on_end_;
  std::shared_ptr<ledger::ServiceSlot> slot_;
  std::unique_ptr<UnpooledConnection> connection_;
  std::unique_ptr<PoolRequest> request_;
  std::unique_ptr<Backend> borrowed_;
  Timer poll_{services_.runtime.loop(), [this] { poll(); }};
  CallbackGuard guard_;
};

// Owns a child's probes.
class LoginProbes {
public:
  static constexpr int kMaxPerGroup = 4; // that run at a time

  std::shared_ptr<LoginProbe> join(const LoginServices& services, const BackendKey& key,
                                   const std::optional<auth::Secret>& secret, int node);
  bool has_room(const ServerGroupPtr& servers) const;
  // Limits the rate of PrivilegeCheck.
  bool admits_privilege_check(Monotonic now) const {
    return checks_paid_at_ - now < kCheckBurst * kCheckInterval;
  }
  void count_privilege_check(Monotonic now) {
    checks_paid_at_ = std::max(checks_paid_at_, now) + kCheckInterval;
  }
  // Once a second.
  void sweep();
  LoginRenewal& renewal() { return renewal_; }

private:
  static constexpr Milliseconds kCheckInterval{50};
  static constexpr int kCheckBurst = 40;

  std::map<std::pair<std::uint64_t, int>, std::shared_ptr<LoginProbe>> probes_; // by id and node
  Monotonic checks_paid_at_{};
  LoginRenewal renewal_;
};

} // namespace weir::child

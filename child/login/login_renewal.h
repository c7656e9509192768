// Renews the expired verdicts of many pools together, so that their clients need no LoginProbe. One
// query for each login_cache_ttl, sent when a client needs it, shows that the primary would repeat
// its answers:
//
//   what could withdraw a login                 what shows that it has not
//   pg_hba.conf, another server                 the stamp is the same as before the verdict
//   the role, the database, their settings      the query's line for the pool
//   the password                                auth_query, or a recent login to any database
//
// In every other case the login is probed, and so it is after login_cache_grace.
#pragma once

#include <map>

#include "child/login/login_services.h"

namespace weir::child {

class LoginRenewal {
public:
  struct Request {
    const BackendKey& key;
    const std::optional<auth::Secret>& secret;
    // The secret is for this method, and agrees with what pg_authid had after `arrival`.
    auth::AskedMethod current_for;
    Monotonic arrival;
  };
  struct Answer {
    std::optional<AccessVerdict> verdict; // renewed
    bool is_pending = false;              // ask again after wait()
  };

  // For a login without a current verdict.
  Answer renew(const LoginServices& services, const Request& request);
  // Calls back from the event loop, within kPatience.
  void wait(std::function<void()> ready) { waiters_.push_back(std::move(ready)); }
  // The server has accepted a login check. Renewal begins when that has happened for enough pools.
  void on_checked(const LoginServices& services, const BackendKey& key);

private:
  static constexpr Milliseconds kPatience{250};
  static constexpr std::chrono::minutes kPauseIfUnusable{1};

  struct Pool {
    Monotonic used_at{};
    Monotonic asked_at{};
    std::string role_part; // at that time; empty unless the catalog admitted the login
  };

  Pool* use_pool(const LoginServices& services, const BackendKey& key);
  void ask(const LoginServices& services);
  void on_answer(const LoginServices& services, const std::vector<DatabaseTarget>& asked,
                 Monotonic asked_at, const Result<QueryRows>& rows);
  void wake_waiters();

  std::map<DatabaseTarget, Pool> pools_;
  std::string stamp_;             // see renewal_query(); empty: nothing can be renewed
  std::uint64_t nodes_epoch_ = 0; // at the last query. After a change, a standby may have decided.
  Monotonic unchanged_since_{};   // the first answer with that stamp and epoch
  Monotonic no_query_before_{};
  bool is_asking_ = false;
  bool has_logged_ = false;
  Timer patience_; // while clients may wait for the query
  std::vector<std::function<void()>> waiters_;
  CallbackGuard guard_;
};

} // namespace weir::child

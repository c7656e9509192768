// Reads the defaults of a (database, user) pair again while its clients stay connected. A login
// does that too, but an application's pool may not log in for days (rule 57).
#pragma once

#include <list>

#include "child/login/login_completion.h"

namespace weir::child {

class DefaultsRefresh {
public:
  explicit DefaultsRefresh(const LoginServices& services) : services_(services) {}

  // Uses a pooled connection with that client's credentials. The client does not wait for it.
  void start(LoginInfo& info, const ClientIdentity& client,
             const std::optional<auth::Secret>& secret);
  // Once a second.
  void sweep();
  // Must precede the end of the pools.
  void stop();

private:
  // Repeating a wrong password could lock the account.
  static constexpr std::chrono::minutes kPauseAfterRefusal{10};

  struct Job {
    ClientIdentity identity;
    std::unique_ptr<LoginCompletion> login;
    bool is_done = false;
  };

  const LoginServices& services_;
  std::list<Job> jobs_; // at most one runs for each pair
};

} // namespace weir::child

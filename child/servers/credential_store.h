// The secrets with which a child checks clients and logs in to servers.
#pragma once

#include <functional>
#include <map>
#include <optional>

#include "child/runtime/runtime.h"
#include "child/runtime/siblings.h"
#include "child/state/database_target.h"
#include "common/auth/key_cache.h"
#include "common/config/database_route.h"

namespace weir::child {

// The secret for a new server connection of a logged-in client. `own` is the one from its login,
// `latest` the last one that a server accepted for the user, `stored` the password file's.
const auth::Secret& current_secret(const auth::Secret& own, const auth::Secret* latest,
                                   const auth::Secret* stored);

class CredentialStore {
public:
  CredentialStore(Runtime& runtime, Siblings& siblings);

  void reload();
  auth::KeyCache& keys() { return keys_; }

  // The user's entry in the password file.
  std::optional<auth::Secret> find(const std::string& user) const;
  // Most entries of the password file are SCRAM verifiers.
  bool mostly_scram() const { return mostly_scram_; }
  // sr_check_user, or else health_check_user.
  const std::string& service_user() const;
  // For pgweir's own logins: a token, the password parameter of that user, or the password file.
  Result<std::optional<auth::Secret>> for_service(const std::string& user) const;

  // Follows password changes. A client that was admitted without a secret never gets one.
  std::optional<auth::Secret> for_server(const DatabaseTarget& target,
                                         const std::optional<auth::Secret>& own) const;
  // For a route with a forced user: its password=, or else the password file's entry.
  std::optional<auth::Secret> forced(const config::DatabaseRoute& route) const;
  // A server accepted `secret` in a login that began at `when`. All children learn of it, because
  // only a client's login reveals the SCRAM key of a new password.
  void accepted(const DatabaseTarget& target, const auth::Secret& secret, Monotonic when);
  // Null if the password file's entry has changed since.
  const auth::Secret* latest(const DatabaseTarget& target) const;
  void forget_unless(const std::function<bool(const std::string& user)>& in_use);

private:
  struct Accepted {
    auth::Secret secret;
    std::int64_t when_us = 0;
    std::optional<auth::Secret> stored; // the password file's entry at that time
  };

  std::string account_of(const DatabaseTarget& target) const;
  bool remember(const std::string& account, const auth::Secret& secret, std::int64_t when_us);
  void receive(Bytes message);

  Runtime& runtime_;
  Siblings& siblings_;
  auth::KeyCache keys_;
  std::map<std::string, Accepted> accepted_; // by account_of()
  bool mostly_scram_ = false;
};

// The inverse of Secret::from_stored(), without the client key.
std::string stored_form(const auth::Secret& secret);

} // namespace weir::child

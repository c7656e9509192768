// Which credentials the servers accept, according to recent logins of any child. A pooled
// connection proves nothing about the present, so a client is admitted only on a verdict or waiver
// that is younger than login_cache_ttl and than the last reload or change of roles, on one that
// LoginRenewal has confirmed, or on find_expired() while the server gives no answer.
#pragma once

#include "child/backend/backend_login.h"
#include "child/backend/login_origin.h"
#include "common/shmem/login_verdicts.h"

namespace weir::child {

struct AccessVerdict {
  bool accepted = false; // otherwise no secret was offered, and the server requests one
  auth::AskedMethod method = auth::AskedMethod::Unknown;
  Monotonic began{};
  bool waived = false;                       // accepted although the server's login has failed
  bool was_slow = false;                     // the login took kSlowVerdict or longer
  LoginOrigin origin = LoginOrigin::OwnUser; // of pgweir's login
};

inline constexpr Milliseconds kSlowVerdict{500};

class AccessCache {
public:
  using Id = shmem::LoginVerdicts::Key;

  AccessCache(Runtime& runtime, const Cluster& cluster);

  Id id(const BackendKey& key, const std::optional<auth::Secret>& secret) const;
  // A login that began after the client's `arrival` counts whatever has happened since.
  std::optional<AccessVerdict> find(Id id, Monotonic arrival = Monotonic::max()) const;
  // The last verdict within login_cache_grace, unless roles are known to have changed (rule 47).
  std::optional<AccessVerdict> find_expired(Id id) const;
  // The same, unless there has been any reason to check logins again.
  std::optional<AccessVerdict> find_renewable(Id id) const;
  // Within login_cache_ttl, the primary has compared this secret with the role's own password. That
  // holds for all databases. It never does for a clear-text login, which may have gone to LDAP.
  bool is_password_current(const std::string& user, const std::optional<auth::Secret>& secret,
                           auth::AskedMethod method) const;
  bool was_answered(Id id) const { return table_.find(id).has_value(); } // however long ago
  // Records a finished login of `key` on `backend`; `failure` is null if it succeeded. Returns
  // nothing if the login was refused or is no evidence for the primary.
  std::optional<AccessVerdict> record(const BackendKey& key,
                                      const std::optional<auth::Secret>& secret,
                                      const Backend& backend, const LoginFailure* failure);

  // The login of `id` has failed, but its clients may use the pool: see AccessCheck::Fallback. A
  // waiver lasts as long as a verdict, and find() does not return it.
  void waive(Id id, Monotonic began) { table_.store(waiver_of(id), {began, 0, true}); }
  bool is_waived(Id id) const { return find(waiver_of(id)).has_value(); }

  void forget(Id id) { table_.erase(id); }
  void invalidate() { table_.invalidate(monotonic_now()); }
  void expire() { table_.expire(monotonic_now()); }
  void invalidate_soon() { table_.invalidate_soon(monotonic_now()); }

private:
  static Id waiver_of(Id id) { return {id.bucket, ~id.tag}; }
  Id password_id(const std::string& user, const std::optional<auth::Secret>& secret) const {
    return id({{}, user, "password", {}, true}, secret); // no client has that replication mode
  }

  Runtime& runtime_;
  const Cluster& cluster_;
  shmem::LoginVerdicts& table_;
  // Consecutive logins are often equal, and the hash is a twentieth of their work.
  mutable std::string last_text_;
  mutable std::string next_text_; // only keeps its memory
  mutable Id last_id_;
};

} // namespace weir::child

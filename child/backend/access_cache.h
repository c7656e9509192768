// Which credentials the servers accept, according to recent logins of any child. A pooled
// connection proves nothing about the present, so a client is admitted only on a verdict that is
// younger than login_cache_ttl and than the last reload or change of roles.
#pragma once

#include "child/backend/backend_login.h"
#include "common/shmem/login_verdicts.h"

namespace weir::child {

struct AccessVerdict {
  bool accepted = false; // otherwise no secret was offered, and the server requests one
  auth::AskedMethod method = auth::AskedMethod::Unknown;
  Monotonic began{};
};

class AccessCache {
public:
  using Id = shmem::LoginVerdicts::Key;

  AccessCache(Runtime& runtime, const Cluster& cluster);

  Id id(const BackendKey& key, const std::optional<auth::Secret>& secret) const;
  std::optional<AccessVerdict> find(Id id) const;
  // Records a finished login of `key` on `backend`; `failure` is null if it succeeded. Returns
  // nothing if the login was refused or is no evidence for the primary.
  std::optional<AccessVerdict> record(const BackendKey& key,
                                      const std::optional<auth::Secret>& secret,
                                      const Backend& backend, const LoginFailure* failure);

  // The last refusal of a password in this child, if it was for `id` and came after `since`.
  const Error* refusal(Id id, Monotonic since) const {
    return refused_at_ >= since && refused_.bucket == id.bucket && refused_.tag == id.tag
               ? &refusal_
               : nullptr;
  }

  void invalidate() { table_.invalidate(monotonic_now()); }
  void invalidate_soon() { table_.invalidate_soon(monotonic_now()); }

  // Permission to open a connection only to get a verdict: a few in each child, and unless
  // `overdue` one for each id over all children. Ends when the result is destroyed; null if
  // refused.
  std::shared_ptr<void> claim_probe(Id id, bool overdue);

private:
  Runtime& runtime_;
  const Cluster& cluster_;
  shmem::LoginVerdicts& table_;
  int probes_ = 0;
  Id refused_{};
  Monotonic refused_at_{};
  Error refusal_;
};

} // namespace weir::child

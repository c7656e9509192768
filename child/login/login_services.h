// The components that a client login uses. They outlive it.
#pragma once

#include "child/backend/service_client.h"
#include "child/login/hba_hosts.h"
#include "child/login/pending_logins.h"
#include "child/pool/backend_cache.h"
#include "child/runtime/session_host.h"
#include "child/runtime/thread_pool.h"

namespace weir::child {

class LoginProbes;

// Separate, so that a directory that hangs does not delay the other methods.
struct AuthThreads {
  ThreadPool ldap;
  ThreadPool pam;
  ThreadPool peer;
};

struct LoginServices : PoolServices {
  BackendCache& backends;
  AuthThreads& threads;
  PendingLogins& pending_logins;
  LoginProbes& probes;
  const HbaHosts& hba_hosts;
  SessionHost& host;
};

} // namespace weir::child

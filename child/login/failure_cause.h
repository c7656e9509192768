// Counts refused logins by cause, for the metrics.
#pragma once

#include <string_view>

#include "common/shmem/counters/failed_logins.h"

namespace weir::child {

class Runtime;

// One SQLSTATE can have several causes, so the state of the login is needed too.
struct RefusedLogin {
  std::string_view sqlstate;
  bool lacks_required_tls = false;
  bool database_disabled = false;
  bool awaited_server = false;
};

shmem::LoginFailure failure_cause(const RefusedLogin& login);
void count_failed_login(const Runtime& runtime, shmem::LoginFailure cause);

} // namespace weir::child

#include "child/login/failure_cause.h"

#include "child/runtime/runtime.h"
#include "common/base/sqlstate.h"
#include "common/shmem/mapping.h"

namespace weir::child {

shmem::LoginFailure failure_cause(const RefusedLogin& login) {
  using enum shmem::LoginFailure;
  const std::string_view code = login.sqlstate;
  if (code.starts_with("28")) return login.lacks_required_tls ? Tls : Authentication;
  if (code == sqlstate::kInsufficientPrivilege) return Authentication; // no CONNECT privilege
  // A server returns 55000 for a database with ALLOW_CONNECTIONS false.
  if (code == sqlstate::kInvalidCatalogName || code == sqlstate::kObjectNotInPrerequisiteState)
    return Database;
  if (code == sqlstate::kCannotConnectNow && login.database_disabled) return Database;
  if (code.starts_with("53")) return Limit;
  if (code == sqlstate::kQueryCanceled) return login.awaited_server ? Unavailable : Timeout;
  if (code == sqlstate::kProtocolViolation) return Other;
  return code.starts_with("08") || code.starts_with("57") ? Unavailable : Other;
}

void count_failed_login(const Runtime& runtime, shmem::LoginFailure cause) {
  runtime.context().mapping->status().failed_logins.add(cause);
}

} // namespace weir::child

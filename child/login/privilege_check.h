// Finds a NOLOGIN, VALID UNTIL or REVOKE CONNECT that ran directly on the server, before a cached
// verdict admits a client. It takes one round trip on an idle connection of the client's pool. A
// login never waits long for it, and a storm of logins causes few.
#pragma once

#include "child/login/pool_request.h"

namespace weir::child {

// True if the server would still let the user in, apart from its password and pg_hba.conf. It
// depends on no setting.
std::string privilege_query(std::string_view user, std::string_view database, bool uses_password);
// Its expression, for the rows r of pg_roles and d of pg_database.
std::string privilege_condition(bool uses_password);

class PrivilegeCheck {
public:
  // Called once, from the event loop; may destroy the check. False also if there was no answer.
  using Done = std::function<void(bool is_withdrawn)>;

  // Call once for each login. False if it gets no check.
  static bool is_possible(const LoginServices& services, const BackendKey& key);
  PrivilegeCheck(const LoginServices& services, BackendKey key, std::optional<auth::Secret> secret,
                 bool uses_password, Done done);

private:
  void ask(std::unique_ptr<Backend> backend);
  void finish(bool is_withdrawn);

  const LoginServices& services_;
  const BackendKey key_;
  const std::optional<auth::Secret> secret_;
  const bool uses_password_;
  const Done done_;
  std::unique_ptr<PoolRequest> request_;
  Timer patience_{services_.runtime.loop(), [this] { finish(false); }};
  CallbackGuard guard_;
};

} // namespace weir::child

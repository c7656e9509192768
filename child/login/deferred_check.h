// The login check of a client that was admitted during PAUSE, when no server could be asked. It
// waits for RESUME, for at most query_wait_timeout.
#pragma once

#include "child/login/access_check.h"
#include "child/login/login_result.h"

namespace weir::child {

class DeferredCheck {
public:
  // An error is the reason to disconnect the client. Called once, from the event loop; may destroy
  // the check.
  using Done = std::function<void(const Status&)>;

  DeferredCheck(const LoginServices& services, const ClientIdentity& client,
                const std::optional<auth::Secret>& secret, Done done);

private:
  AccessCheck check_;
};

} // namespace weir::child

// Keeps libpq from sending a password in clear text to a server that nobody has vouched for.
// libpq has require_auth for this only from version 16 on.
#pragma once

#include <libpq-fe.h>

#include <cstdint>

#include "common/security/libpq_tls.h"

namespace weir::security {

enum class NextLoginStep : std::uint8_t {
  Poll,  // call PQconnectPoll()
  Wait,  // nothing has arrived yet: keep waiting for the socket
  Refuse // close the connection, and report kClearPasswordRefusal
};

inline constexpr const char* kClearPasswordRefusal =
    "it requests a clear-text password, which a discovered server gets only with "
    "server_tls_sslmode = verify-ca or verify-full";

// Call it before each PQconnectPoll(). It inspects the server's next message and consumes nothing.
NextLoginStep next_login_step(PGconn* connection, const ServiceLogin& login);

} // namespace weir::security

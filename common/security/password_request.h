// The two requests for a password that libpq must not see.
//
// A server that the operator has not named gets no password in clear text. libpq has require_auth
// for this only from version 16 on.
//
// libpq cannot log in with an md5 hash. pgweir takes that request off the connection and answers
// it, so libpq sees a server that wants no password.
#pragma once

#include <libpq-fe.h>

#include <cstdint>

#include "common/security/libpq_tls.h"

namespace weir::security {

enum class NextLoginStep : std::uint8_t {
  Poll,  // call PQconnectPoll()
  Wait,  // nothing has arrived for libpq: keep waiting for the socket
  Refuse // close the connection, and report kClearPasswordRefusal
};

inline constexpr const char* kClearPasswordRefusal =
    "it requests a clear-text password, which a discovered server gets only with "
    "server_tls_sslmode = verify-ca or verify-full";

// Call it before each PQconnectPoll(). It consumes only an md5 request that it has answered.
NextLoginStep next_login_step(PGconn* connection, const ServiceLogin& login);

} // namespace weir::security

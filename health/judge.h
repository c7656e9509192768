// Answers of a node -> what is believed of it. Pure; rule 14: an open connection proves a server
// process and only a fresh connect the postmaster, so both are looked at together.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/shmem/observations.h"

namespace weir::health {

// What the check connection that is kept open says.
enum class Kept : std::uint8_t {
  None, // there is none, or it has ended: that proves nothing
  Answers,
  Late,  // it has not answered yet, and usually would have
  Silent // it has not answered within the time limit
};

// What both say together.
enum class Finding : std::uint8_t {
  Nothing, // no news
  Good,
  Full,     // it lives, and has no slot for another connection
  Late,     // too early to tell
  Closed,   // it answers on a connection that it has, and takes no new ones
  Starting, // its postmaster lives, and says that it is starting up or shutting down
  Refused,
  Garbled,
  Silent
};

// FRESH: the answer to the last new connection; None if that was before the one that is kept went
// silent.
Finding find(Kept kept, shmem::Answer fresh);

struct Rules {
  int retries = 0;                  // failures that are forgiven: health_check_max_retries
  int rise = 1;                     // good answers in a row that bring back what was down
  std::int64_t startup_ms = 60000;  // 0: without limit
  bool shutdown_is_failure = false; // failover_on_backend_shutdown
};

struct NodeHealth {
  shmem::Belief belief = shmem::Belief::Unknown;
  Finding finding = Finding::Nothing; // the last one that was news
  int failures = 0;                   // in a row, of those that count
  int good = 0;                       // in a row, while it is down
  // when that was asked which showed first that it is not well; 0: it is
  std::int64_t trouble_since_ms = 0;
};

// ASKED_MS: when what this was found by was asked; both of any clock that never goes back.
NodeHealth judge(const NodeHealth& before, Finding finding, const Rules& rules, std::int64_t now_ms,
                 std::int64_t asked_ms);

// A server that answers 53300 has no slot left, or only a CONNECTION LIMIT of the role or database
// is reached: then its connections say so. TAKEN of MAXIMUM, of which RESERVED are for superusers;
// -1: not told.
bool has_room(int taken, int maximum, int reserved);

// What is wrong, with the evidence: "3 of 3 checks refused in 2.1 s". Empty if nothing is.
std::string evidence(const NodeHealth& health, const Rules& rules, std::int64_t now_ms);

// Words for an answer; empty for Ok.
const char* answer_text(shmem::Answer answer);

struct ServerError {
  std::string sqlstate; // empty: the server sent no error
  std::string message;
  std::string earlier_attempts; // of a login: what libpq reports before its last attempt
  std::string text() const { return message + " (SQLSTATE " + sqlstate + ")"; }
};
// The server's error in libpq's message about a failed login, with PQERRORS_VERBOSE.
ServerError login_error(std::string_view message);

// Classifies a server's error. Only 57P03 means that it is starting.
shmem::Answer answer_of_sqlstate(const char* sqlstate);

// A connection error of libpq without its prefix, which names the server.
std::string_view libpq_cause(std::string_view message);
// Whether that error comes from TLS with a live server. BEGUN: the server had agreed to TLS. Then a
// reset counts too, because it can overtake the alert that rejects a client certificate.
bool is_tls_failure(std::string_view message, bool begun);

} // namespace weir::health

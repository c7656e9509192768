#include "child/protocol/pgbouncer_errors.h"

#include "common/base/sqlstate.h"

namespace weir::child {
namespace {

// By the start of pgweir's message.
constexpr std::pair<std::string_view, std::string_view> kPgBouncerTexts[] = {
    {"Sorry, too many clients already", "no more connections allowed (max_client_conn)"},
    {"canceling authentication due to timeout", "client_login_timeout"},
    {"cannot log in to the server as user", "server login failed: wrong password type"},
    {"could not look up the user's password", "bouncer config error"},
    {"no PostgreSQL user name specified", "no username supplied"},
    {"Peer authentication failed", "unix socket login rejected"},
    {"pgweir is shutting down", "pooler is shutting down"},
    {"query_wait_timeout:", "query_wait_timeout"},
    {"the client closed the connection without", "client unexpected eof"},
    {"the client ended the session", "client close request"},
    {"the connection to the server was lost", "server conn crashed?"}};

} // namespace

std::string_view pgbouncer_close_reason(std::string_view reason) {
  for (const auto& [start, text] : kPgBouncerTexts) {
    if (reason.starts_with(start)) return text;
  }
  return reason;
}

Error as_pgbouncer(Error error) {
  constexpr std::string_view kFailed = " authentication failed";
  if (error.from_server) return error;
  if (error.sqlstate == sqlstate::kConfigFileError) return error;
  error.sqlstate = sqlstate::kProtocolViolation;
  error.message = std::string(pgbouncer_close_reason(error.message));
  if (const std::size_t at = error.message.find(kFailed);
      at < error.message.find(" for user") && at == error.message.find(' '))
    error.message.resize(at + kFailed.size());
  return error;
}

} // namespace weir::child

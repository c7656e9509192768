#include "common/pgclient/libpq.h"

#include <poll.h>

#include <algorithm>

#include "common/base/clock.h"
#include "common/base/sqlstate.h"
#include "common/security/password_request.h"

namespace weir {
namespace {

void complete_login(PGconn* connection, const security::ServiceLogin& login) {
  const Monotonic deadline = monotonic_now() + std::chrono::seconds(5);
  PostgresPollingStatusType state = PGRES_POLLING_WRITING;
  while (state != PGRES_POLLING_OK && PQstatus(connection) != CONNECTION_BAD) {
    const auto left = std::chrono::duration_cast<Milliseconds>(deadline - monotonic_now()).count();
    const short events = state == PGRES_POLLING_READING ? POLLIN : POLLOUT;
    pollfd socket{PQsocket(connection), events, 0};
    if (left <= 0 || ::poll(&socket, 1, static_cast<int>(left)) <= 0) return;
    const security::NextLoginStep step = security::next_login_step(connection, login);
    if (step == security::NextLoginStep::Refuse) return;
    if (step == security::NextLoginStep::Poll) state = PQconnectPoll(connection);
  }
}

} // namespace

std::string on_single_line(const char* message) {
  std::string text = message != nullptr ? message : "";
  std::ranges::replace(text, '\n', ' ');
  return text.substr(0, text.find_last_not_of(' ') + 1);
}

Result<SqlRows> result_rows(const PGresult* result) {
  if (PQresultStatus(result) == PGRES_FATAL_ERROR) {
    const char* state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
    const char* message = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
    return fail(
        make_error(state != nullptr ? state : sqlstate::kConnectionFailure,
                   message != nullptr ? message : on_single_line(PQresultErrorMessage(result))));
  }
  SqlRows rows;
  for (int row = 0; row < PQntuples(result); ++row) {
    SqlRow& cells = rows.emplace_back();
    for (int column = 0; column < PQnfields(result); ++column) {
      cells.emplace_back();
      if (PQgetisnull(result, row, column) == 0) cells.back() = PQgetvalue(result, row, column);
    }
  }
  return rows;
}

const std::string& cell_text(const SqlRow& row, std::size_t column) {
  static const std::string null;
  return column < row.size() && row[column] ? *row[column] : null;
}

std::string first_row_text(const Result<SqlRows>& rows, std::size_t column) {
  return rows && !rows->empty() ? cell_text(rows->front(), column) : "";
}

Result<std::string> open_session(ServiceSession& session, ServiceSettings settings,
                                 const PGconn* connection, const PGresult* result) {
  const Result<SqlRows> rows = result_rows(result);
  if (!rows) return fail(rows.error());
  settings.server_version = PQserverVersion(connection);
  return session.open(settings, PQbackendPID(connection), first_row_text(rows),
                      first_row_text(rows, 1));
}

BlockingConnection::BlockingConnection(const std::string& conninfo,
                                       const std::map<std::string, std::string>& overrides) {
  std::vector<const char*> keywords{"connect_timeout", "dbname"};
  std::vector<const char*> values{"5", conninfo.c_str()};
  for (const auto& [keyword, value] : overrides) {
    keywords.push_back(keyword.c_str());
    values.push_back(value.c_str());
  }
  keywords.push_back(nullptr);
  values.push_back(nullptr);
  connection_.reset(PQconnectdbParams(keywords.data(), values.data(), 1));
}

BlockingConnection::BlockingConnection(const security::ServiceLogin& login,
                                       const std::string& conninfo) {
  if (login.md5_hash.empty()) {
    *this = BlockingConnection(conninfo);
    return;
  }
  connection_.reset(PQconnectStart(conninfo.c_str()));
  complete_login(get(), login);
}

std::string BlockingConnection::error() const {
  if (!is_connected() && PQstatus(get()) != CONNECTION_BAD) return "the login has timed out";
  std::string text = on_single_line(PQerrorMessage(get()));
  std::erase(text, '\t');
  return text;
}

std::string BlockingConnection::brief_error() const {
  const std::string text = PQerrorMessage(get());
  return text.substr(0, text.find('\n'));
}

} // namespace weir

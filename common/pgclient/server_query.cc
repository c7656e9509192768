#include "common/pgclient/server_query.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/check.h"
#include "common/base/service_settings.h"
#include "common/base/sqlstate.h"
#include "common/security/password_request.h"

namespace weir {
namespace {

constexpr const char* kStatementName = "pgweir_service";

std::string one_line(const char* message) {
  std::string text = message != nullptr ? message : "";
  for (char& c : text) c = c == '\n' ? ' ' : c;
  while (!text.empty() && text.back() == ' ') text.pop_back();
  return text;
}

SqlRows rows_of(const PGresult* result) {
  SqlRows rows(static_cast<std::size_t>(PQntuples(result)));
  for (int row = 0; row < PQntuples(result); ++row) {
    for (int column = 0; column < PQnfields(result); ++column) {
      const bool null = PQgetisnull(result, row, column) != 0;
      rows[static_cast<std::size_t>(row)].push_back(
          null ? std::nullopt : std::optional<std::string>(PQgetvalue(result, row, column)));
    }
  }
  return rows;
}

Error error_of(const PGresult* result) {
  const char* state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
  const char* message = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
  return make_error(state != nullptr ? state : sqlstate::kConnectionFailure,
                    message != nullptr ? message : one_line(PQresultErrorMessage(result)));
}

} // namespace

ServerQuery::ServerQuery(EventLoop& loop, ServerLogin login)
    : loop_(loop), login_(std::move(login)), token_(loop) {
  deadline_.set(loop_, [this] { failed("the server did not respond in time"); });
  start_.set(loop_, [this] { stage_ == Stage::Ready ? send_question() : log_in(); });
}

ServerQuery::~ServerQuery() = default;

void ServerQuery::close() {
  read_.release();
  write_.release();
  deadline_.disarm();
  start_.disarm();
  token_.cancel();
  connection_.reset();
  stage_ = Stage::Closed;
  if (statement_ != Statement::Lost) statement_ = Statement::None;
  done_ = nullptr;
}

void ServerQuery::ask(std::string sql, Milliseconds limit, Done done) {
  WEIR_CHECK(!busy());
  sql_ = std::move(sql);
  answer_ = SqlRows{};
  done_ = std::move(done);
  uses_statement_ = false;
  deadline_.arm(limit);
  start_.arm(Milliseconds::zero());
}

void ServerQuery::ask_prepared(const std::string& sql, Milliseconds limit, Done done) {
  WEIR_CHECK(!busy());
  if (statement_ == Statement::Lost) return ask(sql, limit, std::move(done));
  sql_ = sql;
  answer_ = SqlRows{};
  done_ = std::move(done);
  uses_statement_ = true;
  deadline_.arm(limit);
  // If sending fails here, it fails again from the loop, where `done` may be called.
  if (stage_ != Stage::Ready || !send_statement()) start_.arm(Milliseconds::zero());
}

bool ServerQuery::send_statement() {
  PGconn* connection = connection_.get();
  if (statement_ != Statement::Prepared) statement_ = Statement::Preparing;
  const int sent =
      statement_ == Statement::Prepared
          ? PQsendQueryPrepared(connection, kStatementName, 0, nullptr, nullptr, nullptr, 0)
          : PQsendPrepare(connection, kStatementName, sql_.c_str(), 0, nullptr);
  return sent != 0 && PQflush(connection) == 0;
}

void ServerQuery::send_question() {
  if (!uses_statement_) return send(sql_);
  if (!send_statement()) failed("the connection was lost");
}

void ServerQuery::on_results() {
  if (stage_ == Stage::SettingUp) return on_set_up();
  if (!uses_statement_) return finish(std::move(answer_));
  const bool was_preparing = statement_ == Statement::Preparing;
  if (was_preparing) statement_ = answer_ ? Statement::Prepared : Statement::None;
  const std::string_view state = answer_ ? std::string_view() : answer_.error().sqlstate;
  const bool lost = state == "26000" || state == "42P05"; // it is missing, or it is another's
  if (lost) {
    statement_ = Statement::Lost;
    uses_statement_ = false;
    answer_ = SqlRows{};
  }
  lost || (was_preparing && answer_) ? send_question() : finish(std::move(answer_));
}

void ServerQuery::log_in() {
  if (!login_.tokens) return connect();
  token_.fetch(login_.tokens, {login_.host, login_.port, login_.user},
               shmem::ServerTokens::Use::Service, [this](const Status& fetched) {
                 fetched ? connect() : failed(fetched.error().message.c_str());
               });
}

void ServerQuery::login_failed() {
  const bool rejected = PQconnectionUsedPassword(connection_.get()) != 0 &&
                        security::reports_invalid_authorization(PQerrorMessage(connection_.get()));
  if (!rejected || token_.text().empty()) return failed("could not connect");
  token_.replace([this](bool replaced) { replaced ? connect() : failed("could not connect"); });
}

void ServerQuery::connect() {
  if (login_.tokens) login_.password = token_.text();
  // A forked process inherits the TLS session, but neither uses nor closes it.
  connection_.reset(PQconnectStart(security::service_conninfo(login_).c_str()));
  if (connection_ == nullptr || PQstatus(connection_.get()) == CONNECTION_BAD)
    return failed("could not connect");
  if (login_.tokens) PQsetErrorVerbosity(connection_.get(), PQERRORS_VERBOSE);
  PQsetNoticeProcessor(
      connection_.get(), [](void*, const char*) {}, nullptr);
  write_.watch_write(loop_, PQsocket(connection_.get()), [this] { connecting(); });
  write_.arm();
}

void ServerQuery::connecting() {
  const security::NextLoginStep step = security::next_login_step(connection_.get(), login_);
  if (step == security::NextLoginStep::Wait) return;
  if (step == security::NextLoginStep::Refuse) return failed(security::kClearPasswordRefusal);
  // First, because libpq replaces the socket when it retries with or without TLS.
  read_.release();
  write_.release();
  const PostgresPollingStatusType state = PQconnectPoll(connection_.get());
  const int fd = PQsocket(connection_.get());
  switch (state) {
  case PGRES_POLLING_READING: return read_.watch_read(loop_, fd, [this] { connecting(); });
  case PGRES_POLLING_WRITING:
    write_.watch_write(loop_, fd, [this] { connecting(); });
    return write_.arm();
  case PGRES_POLLING_OK: break;
  default: return login_failed();
  }
  token_.accepted();
  stage_ = Stage::SettingUp;
  PQsetnonblocking(connection_.get(), 1);
  read_.watch_read(loop_, fd, [this] { reading(); });
  send(service_settings_sql({.server_version = server_version()}));
}

void ServerQuery::on_set_up() {
  if (!answer_) {
    const Done done = std::exchange(done_, nullptr);
    close();
    return done(std::move(answer_));
  }
  stage_ = Stage::Ready;
  send_question();
}

void ServerQuery::send(const std::string& sql) {
  if (PQsendQuery(connection_.get(), sql.c_str()) == 0 || PQflush(connection_.get()) != 0)
    failed("the connection was lost");
}

void ServerQuery::reading() {
  if (PQconsumeInput(connection_.get()) == 0 || PQstatus(connection_.get()) != CONNECTION_OK) {
    if (busy()) return failed("the connection was lost");
    close();
    if (closed_) closed_();
    return;
  }
  if (start_.armed()) return; // the question has not been sent, so this was a notice
  // PQgetResult() blocks unless the next result has arrived completely.
  while (busy() && PQisBusy(connection_.get()) == 0) {
    PGresult* result = PQgetResult(connection_.get());
    if (result == nullptr) return on_results();
    if (PQresultStatus(result) == PGRES_FATAL_ERROR) {
      answer_ = fail(error_of(result));
    } else if (answer_) {
      answer_ = rows_of(result);
    }
    PQclear(result);
  }
}

void ServerQuery::failed(const char* what) {
  const std::string words =
      connection_ != nullptr ? one_line(PQerrorMessage(connection_.get())) : std::string();
  const Done done = std::exchange(done_, nullptr);
  close();
  if (done)
    done(fail(make_error(sqlstate::kConnectionFailure,
                         words.empty() ? what : fmt::format("{}: {}", what, words))));
}

void ServerQuery::finish(Result<SqlRows> result) {
  deadline_.disarm();
  const Done done = std::exchange(done_, nullptr);
  if (done) done(std::move(result));
}

} // namespace weir

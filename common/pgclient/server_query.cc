#include "common/pgclient/server_query.h"

#include <fmt/format.h>

#include <tuple>
#include <utility>

#include "common/base/check.h"
#include "common/base/sqlstate.h"
#include "common/security/password_request.h"

namespace weir {
namespace {

constexpr const char* kStatementName = "pgweir_service";

// The last error, or else the last result.
Result<SqlRows> answer_in(const std::vector<LibpqResult>& results) {
  Result<SqlRows> answer;
  for (const LibpqResult& result : results) {
    if (Result<SqlRows> rows = result_rows(result.get()); answer || !rows) answer = std::move(rows);
  }
  return answer;
}

} // namespace

bool is_same_login(const ServerLogin& a, const ServerLogin& b) {
  return std::tie(a.address, a.port, a.user, a.password, a.database, a.tls, a.tokens.table,
                  a.server) == std::tie(b.address, b.port, b.user, b.password, b.database, b.tls,
                                        b.tokens.table, b.server);
}

ServerQuery::ServerQuery(EventLoop& loop, ServerLogin login)
    : login_(std::move(login)), token_(loop),
      connection_(loop, login_, [this](auto outcome) { on_outcome(outcome); }) {
  deadline_.set(loop, [this] { failed("the server did not respond in time"); });
  start_.set(loop, [this] { stage_ == Stage::Ready ? send_question() : log_in(); });
}

void ServerQuery::close() {
  deadline_.disarm();
  start_.disarm();
  token_.cancel();
  connection_.close();
  stage_ = Stage::Closed;
  statement_ = Statement::None;
  done_ = nullptr;
  followers_.clear();
}

void ServerQuery::ask(std::string sql, Milliseconds limit, Done done) {
  WEIR_CHECK(!busy());
  sql_ = std::move(sql);
  done_ = std::move(done);
  question_ = Question::Plain;
  deadline_.arm(limit);
  start_.arm(Milliseconds::zero());
}

void ServerQuery::ask_in_session(std::string sql, Milliseconds limit, Done done) {
  ask(std::move(sql), limit, std::move(done));
  question_ = Question::InSession;
}

void ServerQuery::ask_prepared(const std::string& sql, Milliseconds limit, Done done) {
  WEIR_CHECK(!busy());
  constexpr int kFirstLibpqWithPipelines = 140000;
  const bool is_pooled = stage_ == Stage::Ready && !connection_.has_own_session();
  if (is_pooled || PQlibVersion() < kFirstLibpqWithPipelines)
    return ask(sql, limit, std::move(done));
  sql_ = sql;
  done_ = std::move(done);
  question_ = Question::Prepared;
  deadline_.arm(limit_ = limit);
  // If sending fails here, it fails again from the loop, where `done` may be called.
  if (stage_ != Stage::Ready || !send_statement()) start_.arm(Milliseconds::zero());
}

void ServerQuery::ask_again(Done done) {
  WEIR_CHECK(can_ask_again());
  followers_.push_back(std::move(done));
  if (!send_statement()) deadline_.arm(limit_ = Milliseconds::zero());
}

bool ServerQuery::send_statement() {
  if (statement_ == Statement::Prepared) return connection_.send_pipelined(kStatementName);
  statement_ = Statement::Preparing;
  return connection_.await_results(
      PQsendPrepare(connection_.get(), kStatementName, sql_.c_str(), 0, nullptr));
}

void ServerQuery::send_question() {
  if (!connection_.has_own_session() &&
      std::exchange(question_, Question::Plain) == Question::InSession)
    return close_with(
        make_error(sqlstate::kFeatureNotSupported,
                   "this needs a session of its own, but the node is a connection pooler", {},
                   "Give the node the address and port of the server itself."));
  const bool sent = question_ == Question::Prepared ? send_statement() : connection_.send(sql_);
  if (!sent) failed("the connection was lost");
}

void ServerQuery::on_results() {
  Result<SqlRows> answer = answer_in(connection_.results());
  if (stage_ == Stage::SettingUp) {
    stage_ = Stage::Ready;
    return answer ? send_question() : close_with(answer.error());
  }
  if (statement_ != Statement::Preparing) return finish(std::move(answer));
  statement_ = answer ? Statement::Prepared : Statement::None;
  answer ? send_question() : finish(std::move(answer));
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
  connection_.connect(login_.tokens ? PQERRORS_VERBOSE : PQERRORS_DEFAULT);
}

void ServerQuery::on_outcome(AsyncConnection::Outcome outcome) {
  using enum AsyncConnection::Outcome;
  switch (outcome) {
  case LoginFailed: return login_failed();
  case PasswordWithheld: return failed(security::kClearPasswordRefusal);
  case Answered: return on_results();
  case LoggedIn:
    token_.accepted();
    stage_ = Stage::SettingUp;
    if (connection_.open_session()) return;
    return failed("the connection was lost");
  case Lost:
    if (busy()) return failed("the connection was lost");
    close();
    if (closed_) closed_();
  }
}

void ServerQuery::failed(const char* what) {
  const std::string words =
      connection_.get() != nullptr ? on_single_line(PQerrorMessage(connection_.get())) : "";
  close_with(make_error(sqlstate::kConnectionFailure,
                        words.empty() ? what : fmt::format("{}: {}", what, words)));
}

void ServerQuery::close_with(const Error& error) {
  const Done done = std::exchange(done_, nullptr);
  close();
  if (done) done(fail(error));
}

void ServerQuery::finish(Result<SqlRows> result) {
  deadline_.disarm();
  const Done done = std::exchange(done_, nullptr);
  if (!followers_.empty()) {
    done_ = std::move(followers_.front());
    followers_.erase(followers_.begin());
    deadline_.arm(limit_);
  }
  if (done) done(std::move(result));
}

} // namespace weir

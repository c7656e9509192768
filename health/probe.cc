#include "health/probe.h"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "common/base/log.h"
#include "common/base/server_identity.h"
#include "common/base/sqlstate.h"
#include "common/base/unique_fd.h"
#include "common/process/socket_options.h"
#include "common/security/certificate_expiry.h"
#include "common/security/password_request.h"
#include "health/judge.h"
#include "health/node_addresses.h"

namespace weir::health {
namespace {

// Where a connect fails like this nobody is there to refuse it, and connections that exist never
// end by themselves.
bool is_unreachable(const std::string& message) {
  for (const int error : {EHOSTUNREACH, ENETUNREACH, EHOSTDOWN, ETIMEDOUT}) {
    if (message.find(std::strerror(error)) != std::string::npos) return true;
  }
  return false;
}

ServerError error_of(const PGresult* result) {
  return {on_single_line(PQresultErrorField(result, PG_DIAG_SQLSTATE)),
          on_single_line(PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY)),
          {}};
}

} // namespace

Probe::Probe(EventLoop& loop, Done done)
    : loop_(loop), done_(std::move(done)), token_(loop),
      connection_(loop, target_, [this](auto outcome) { on_outcome(outcome); }) {
  deadline_.set(loop, [this] {
    if (state_ == State::Identifying) return logged_in();
    if (state_ == State::Connecting && std::exchange(may_extend_login_, false) && is_accepted())
      return deadline_.arm(target_.query_timeout - target_.connect_timeout);
    ProbeAnswer answer;
    answer.answer = shmem::Answer::Silent;
    answer.fresh = !unanswered_since();
    answer.asked = asked_;
    close();
    finish(std::move(answer));
  });
}

// The kernel is asked, because a limit of some milliseconds can pass before this process runs
// again.
bool Probe::is_accepted() const {
  sockaddr_storage peer{};
  socklen_t size = sizeof peer;
  const int fd = target_.user.empty() ? bare_.get() : PQsocket(connection_.get());
  return connection_.was_accepted() ||
         ::getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &size) == 0;
}

void Probe::close() {
  bare_writable_.release();
  deadline_.disarm();
  token_.cancel();
  connection_.close();
  bare_.reset();
  state_ = State::Closed;
}

void Probe::ask(const ProbeTarget& target) {
  if (state_ != State::Closed && state_ != State::Idle) return;
  const bool same = target.address == target_.address && target.port == target_.port &&
                    target.user == target_.user && target.database == target_.database &&
                    target.tls == target_.tls;
  target_ = target;
  if (state_ == State::Idle && same) {
    reused_ = true;
    return query();
  }
  close();
  connect();
}

void Probe::connect() {
  reused_ = was_terminated_ = false;
  begun_ = asked_ = monotonic_now();
  untried_ = target_.other_addresses.size();
  first_failure_.reset();
  token_problem_.clear();
  target_.tokens ? fetch_token() : connect_to_address();
}

// Without a token the connect goes on, because the server's request for a password shows that it
// is alive.
void Probe::fetch_token() {
  state_ = State::Connecting;
  security::TokenSource source = target_.tokens;
  source.patience =
      std::min(source.patience,
               target_.login_counts_as_query ? target_.query_timeout : target_.connect_timeout);
  token_.fetch(source, {target_.host, target_.port, target_.user},
               shmem::ServerTokens::Use::Service, [this](const Status& fetched) {
                 if (!fetched) token_problem_ = fetched.error().message;
                 target_.password = token_.text();
                 connect_to_address();
               });
}

void Probe::replace_token(ProbeAnswer refusal) {
  state_ = State::Connecting;
  token_.replace([this, refusal = std::move(refusal)](bool replaced) {
    target_.password = token_.text();
    if (replaced) return connect_to_address();
    close();
    finish(refusal);
  });
}

void Probe::connect_to_address() {
  state_ = State::Connecting;
  deadline_.arm(target_.connect_timeout);
  may_extend_login_ = target_.login_counts_as_query;
  target_.user.empty() ? connect_bare() : connection_.connect(PQERRORS_VERBOSE);
}

void Probe::on_outcome(AsyncConnection::Outcome outcome) {
  using enum AsyncConnection::Outcome;
  switch (outcome) {
  case LoggedIn: return set_up();
  case LoginFailed: return connect_failed();
  case PasswordWithheld:
    return close_with(shmem::Answer::BadCredentials, security::kClearPasswordRefusal);
  case Answered: return on_results();
  case Lost:
    if (state_ != State::Idle) return query_failed();
    close();
    connect();
  }
}

void Probe::connect_failed() {
  ProbeAnswer answer;
  const char* message =
      connection_.get() != nullptr ? PQerrorMessage(connection_.get()) : "out of memory";
  const ServerError error = login_error(message);
  answer.text = on_single_line(message);
  answer.fresh = true;
  if (PQconnectionNeedsPassword(connection_.get()) != 0) {
    answer.answer = shmem::Answer::BadCredentials;
    if (!token_problem_.empty()) answer.text = token_problem_;
  } else if (!error.sqlstate.empty()) {
    answer.answer = answer_of_sqlstate(error.sqlstate.c_str());
    const bool refused = answer.answer == shmem::Answer::BadCredentials;
    // With sslmode=prefer this may be the answer to a second attempt, without TLS.
    answer.tls_failed = refused && is_tls_failure(error.earlier_attempts, false);
    if (!answer.tls_failed) answer.text = error.text();
  } else if (target_.tls != nullptr && connection_.was_accepted() && !is_unreachable(answer.text) &&
             is_tls_failure(answer.text, connection_.began_tls())) {
    answer.answer = shmem::Answer::BadCredentials; // the server is alive: no failover
    answer.tls_failed = true;
  } else {
    answer.answer = is_unreachable(answer.text)  ? shmem::Answer::Silent
                    : connection_.was_accepted() ? shmem::Answer::Garbled
                                                 : shmem::Answer::Refused;
  }
  if (answer.tls_failed) answer.text = "TLS failed: " + std::string(libpq_cause(answer.text));
  const bool rejects_token = target_.tokens && error.sqlstate.starts_with("28") &&
                             PQconnectionUsedPassword(connection_.get()) != 0;
  close();
  if (connects_again_after(error.sqlstate)) return;
  if (rejects_token && !token_.text().empty()) return replace_token(std::move(answer));
  finish(std::move(answer));
}

// Ends a check that only logs in. It has succeeded, whatever became of the identity query.
void Probe::logged_in() {
  ProbeAnswer answer;
  answer.answer = shmem::Answer::Ok;
  answer.fresh = true;
  answer.asked = asked_;
  const PGresult* identity = connection_.last_result();
  std::vector<std::string_view> row;
  for (int column = 0; PQntuples(identity) == 1 && column < PQnfields(identity); ++column)
    row.emplace_back(PQgetvalue(identity, 0, column));
  answer.sighting = parse_sighting(row, target_.address, target_.port).server;
  // Classes 42 and 0A: a missing privilege or function.
  const ServerError error = error_of(identity);
  const bool is_rejected = state_ == State::Identifying &&
                           (error.sqlstate.starts_with("42") || error.sqlstate.starts_with("0A"));
  const std::int64_t now_ms = monotonic_milliseconds(monotonic_now());
  if (is_rejected && sighting_limit_.on_rejected(now_ms))
    log::info("{}:{} has rejected an identity query, so {}: {}", target_.host, target_.port,
              consequence_of(sighting_limit_.detail(now_ms)), error.text());
  close();
  finish(std::move(answer));
}

void Probe::set_up() {
  if (target_.tokens) token_.accepted();
  certificate_expires_at_ = security::server_certificate_end(connection_.get());
  if (target_.login_only) {
    const SightingDetail limit = sighting_limit_.detail(monotonic_milliseconds(monotonic_now()));
    const std::string_view query = sighting_query(std::max(target_.identifies, limit));
    if (query.empty()) return logged_in();
    state_ = State::Identifying;
    asked_ = monotonic_now();
    return send(std::string(query));
  }
  queries_.connected();
  survey_ = {};
  role_settings_at_login_.clear();
  state_ = State::SettingUp;
  deadline_.arm(target_.query_timeout);
  if (!connection_.open_session()) query_failed();
}

void Probe::query() {
  state_ = State::Asking;
  deadline_.arm(target_.query_timeout);
  asked_ = monotonic_now();
  if (reused_) begun_ = asked_;
  pending_.clear();
  send(kRoleQuery);
}

void Probe::send(const std::string& sql) {
  if (!connection_.send(sql)) query_failed();
}

void Probe::on_results() {
  if (state_ == State::Identifying) return logged_in();
  if (connection_.results().empty()) return query_failed();
  if (state_ == State::Asking) return pending_.empty() ? role_answered() : details_answered();
  result_rows(connection_.last_result()) ? query() : query_failed();
}

void Probe::role_answered() {
  const PGresult* result = connection_.results().front().get();
  if (PQntuples(result) != 1 || PQnfields(result) != 1) return query_failed();
  answer_ = {};
  answer_.answer = shmem::Answer::Ok;
  answer_.fresh = !reused_;
  answer_.asked = asked_;
  answer_.pids = target_.pids;
  answer_.in_recovery = PQgetvalue(result, 0, 0)[0] == 't' ? 1 : 0;
  pending_ = queries_.due(target_, answer_.in_recovery == 1, monotonic_now());
  survey_.postpone(pending_, monotonic_now());
  ask_details();
}

// The server stops at the first error, so the queries behind that one are sent again.
void Probe::details_answered() {
  for (const auto& result : connection_.results()) {
    if (pending_.empty()) break;
    const CheckQuery query = pending_.front();
    pending_.erase(pending_.begin());
    if (PQresultStatus(result.get()) == PGRES_TUPLES_OK) {
      read_check_result(query, result.get(), answer_);
      queries_.succeeded(query);
      survey_.keep(query, result.get());
    } else {
      queries_.failed(query, error_of(result.get()).text(), monotonic_now());
    }
    if (query != CheckQuery::SettingsVersion) continue;
    std::vector<CheckQuery> late = survey_.on_version(answer_.settings_version, monotonic_now());
    // LazyCommits needs a server time from after the settings were read.
    if (!late.empty() && std::ranges::count(pending_, CheckQuery::Sessions) > 0)
      late.push_back(CheckQuery::Sessions);
    std::ranges::copy(late, std::back_inserter(pending_));
  }
  ask_details();
}

void Probe::ask_details() {
  std::string sql;
  for (const CheckQuery query : pending_) sql += check_sql(query, target_) + ';';
  if (!sql.empty()) return send(sql);
  survey_.complete(answer_);
  answer_.errors = queries_.errors();
  answer_.answered = monotonic_now();
  state_ = State::Idle;
  deadline_.disarm();
  // A session keeps the defaults of its login, so it cannot be compared with a newer one elsewhere.
  const std::string& role_settings = answer_.own_role_settings;
  if (role_settings_at_login_.empty()) role_settings_at_login_ = role_settings;
  if (!role_settings.empty() && role_settings != role_settings_at_login_) {
    answer_.facts.defaults = {};
    close();
  }
  finish(std::move(answer_));
}

// The connection has ended, or the server has not returned its role.
void Probe::query_failed() {
  if (state_ == State::Identifying) return logged_in();
  const ServerError error = error_of(connection_.last_result());
  close();
  // The kept connection has failed, which proves nothing: only a fresh connect tells.
  if (reused_) return connect();
  if (connects_again_after(error.sqlstate)) return;
  if (error.sqlstate.empty())
    return close_with(shmem::Answer::Garbled, "the connection was closed during the health check");
  const shmem::Answer kind = answer_of_sqlstate(error.sqlstate.c_str());
  // The login has succeeded, so this is not about credentials.
  close_with(kind == shmem::Answer::BadCredentials ? shmem::Answer::Error : kind, error.text());
}

// pg_terminate_backend() and a shutdown send the same error. Only the next connect tells them
// apart.
bool Probe::connects_again_after(std::string_view code) {
  if (code != sqlstate::kAdminShutdown || std::exchange(was_terminated_, true)) return false;
  connect_to_address();
  return true;
}

// Without a user nothing but the connect itself can be tried.
void Probe::connect_bare() {
  sockaddr_storage address{};
  const socklen_t size = process::socket_address(target_.address, target_.port, address);
  bare_.reset(::socket(address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int connected = ::connect(bare_.get(), reinterpret_cast<sockaddr*>(&address), size);
  if (connected == 0 || errno != EINPROGRESS) return bare_connected(connected == 0 ? 0 : errno);
  bare_writable_.watch_write(loop_, bare_.get(), [this] {
    int error = 0;
    socklen_t length = sizeof error;
    getsockopt(bare_.get(), SOL_SOCKET, SO_ERROR, &error, &length);
    bare_connected(error);
  });
}

void Probe::bare_connected(int error) {
  if (error == 0) return close_with(shmem::Answer::Ok);
  const std::string message = std::strerror(error);
  close_with(is_unreachable(message) ? shmem::Answer::Silent : shmem::Answer::Refused, message);
}

// Ends a check that has used a new connection.
void Probe::close_with(shmem::Answer kind, std::string text) {
  ProbeAnswer answer;
  answer.answer = kind;
  answer.text = std::move(text);
  answer.fresh = true;
  close();
  finish(std::move(answer));
}

void Probe::finish(ProbeAnswer answer) {
  answer.address = target_.address;
  if (answer.fresh && is_no_server(answer.answer)) {
    if (!first_failure_) first_failure_ = std::move(answer);
    if (untried_ > 0) {
      --untried_;
      std::vector<std::string>& others = target_.other_addresses;
      others.push_back(std::exchange(target_.address, others.front()));
      others.erase(others.begin());
      return connect_to_address();
    }
    answer = *std::exchange(first_failure_, std::nullopt);
  }
  answer.begun = begun_;
  answer.certificate_expires_at = certificate_expires_at_;
  done_(answer);
}

} // namespace weir::health

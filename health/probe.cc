#include "health/probe.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "common/base/server_identity.h"
#include "common/base/service_settings.h"
#include "common/base/unique_fd.h"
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

std::string one_line(const char* message) {
  std::string text = message != nullptr ? message : "";
  for (char& c : text) c = c == '\n' ? ' ' : c;
  while (!text.empty() && text.back() == ' ') text.pop_back();
  return text;
}

ServerError error_of(const PGresult* result) {
  return {one_line(PQresultErrorField(result, PG_DIAG_SQLSTATE)),
          one_line(PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY)),
          {}};
}

} // namespace

Probe::Probe(EventLoop& loop, Done done) : loop_(loop), done_(std::move(done)), token_(loop) {
  deadline_.set(loop, [this] {
    if (state_ == State::Identifying) return logged_in();
    ProbeAnswer answer;
    answer.answer = shmem::Answer::Silent;
    answer.fresh = !(state_ == State::Asking && reused_);
    answer.asked = asked_;
    close();
    finish(std::move(answer));
  });
}

Probe::~Probe() {
  close();
}

void Probe::close() {
  read_.release();
  write_.release();
  deadline_.disarm();
  token_.cancel();
  connection_.reset();
  results_.clear();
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
  reused_ = false;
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
  source.patience = std::min(source.patience, target_.connect_timeout);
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
  reached_ = tls_begun_ = false;
  if (target_.user.empty()) return connect_bare();
  state_ = State::Connecting;
  deadline_.arm(target_.connect_timeout);
  connection_.reset(PQconnectStart(security::service_conninfo(target_).c_str()));
  if (connection_ == nullptr || PQstatus(connection_.get()) == CONNECTION_BAD)
    return connect_failed();
  PQsetErrorVerbosity(connection_.get(), PQERRORS_VERBOSE);
  watch(true);
}

void Probe::watch(bool write) {
  const int fd = PQsocket(connection_.get());
  read_.release();
  write_.release();
  if (fd < 0) return;
  if (write) {
    write_.watch_write(loop_, fd, [this] { poll(); });
    write_.arm();
  } else {
    read_.watch_read(loop_, fd, [this] { state_ == State::Connecting ? poll() : on_ready(); });
  }
}

void Probe::poll() {
  tls_begun_ = tls_begun_ || PQsslInUse(connection_.get()) != 0;
  const security::NextLoginStep step = security::next_login_step(connection_.get(), target_);
  if (step == security::NextLoginStep::Wait) return;
  if (step == security::NextLoginStep::Refuse) {
    ProbeAnswer refusal;
    refusal.answer = shmem::Answer::BadCredentials;
    refusal.text = security::kClearPasswordRefusal;
    refusal.fresh = true;
    close();
    return finish(std::move(refusal));
  }
  switch (PQconnectPoll(connection_.get())) {
  // it waits for the server's first word
  case PGRES_POLLING_READING: reached_ = true; return watch(false);
  case PGRES_POLLING_WRITING: return watch(true);
  case PGRES_POLLING_OK:
    if (target_.tokens) token_.accepted();
    certificate_expires_at_ = security::server_certificate_end(connection_.get());
    if (target_.login_only && !target_.identifies) return logged_in();
    PQsetnonblocking(connection_.get(), 1);
    PQsetNoticeProcessor(
        connection_.get(), [](void*, const char*) {}, nullptr);
    if (target_.login_only) {
      state_ = State::Identifying;
      asked_ = monotonic_now();
      return send(std::string(kIdentityQuery));
    }
    queries_.connected();
    return set_up();
  default: return connect_failed();
  }
}

void Probe::connect_failed() {
  ProbeAnswer answer;
  const char* message =
      connection_ != nullptr ? PQerrorMessage(connection_.get()) : "out of memory";
  const ServerError error = login_error(message);
  answer.text = one_line(message);
  answer.fresh = true;
  const bool wants_password =
      connection_ != nullptr && PQconnectionNeedsPassword(connection_.get()) != 0;
  if (wants_password) {
    answer.answer = shmem::Answer::BadCredentials;
    if (!token_problem_.empty()) answer.text = token_problem_;
  } else if (!error.sqlstate.empty()) {
    answer.answer = answer_of_sqlstate(error.sqlstate.c_str());
    const bool refused = answer.answer == shmem::Answer::BadCredentials;
    // With sslmode=prefer this may be the answer to a second attempt, without TLS.
    answer.tls_failed = refused && is_tls_failure(error.earlier_attempts, false);
    if (!answer.tls_failed) answer.text = error.text();
  } else if (target_.tls != nullptr && reached_ && !is_unreachable(answer.text) &&
             is_tls_failure(answer.text, tls_begun_)) {
    answer.answer = shmem::Answer::BadCredentials; // the server is alive: no failover
    answer.tls_failed = true;
  } else {
    answer.answer = is_unreachable(answer.text) ? shmem::Answer::Silent
                    : reached_                  ? shmem::Answer::Garbled
                                                : shmem::Answer::Refused;
  }
  if (answer.tls_failed) answer.text = "TLS failed: " + std::string(libpq_cause(answer.text));
  const bool rejects_token = target_.tokens && error.sqlstate.starts_with("28") &&
                             PQconnectionUsedPassword(connection_.get()) != 0;
  close();
  if (rejects_token && !token_.text().empty()) return replace_token(std::move(answer));
  finish(std::move(answer));
}

// Ends a check that only logs in. It has succeeded, whatever became of the identity query.
void Probe::logged_in() {
  ProbeAnswer answer;
  answer.answer = shmem::Answer::Ok;
  answer.fresh = true;
  answer.asked = asked_;
  const PGresult* identity = results_.empty() ? nullptr : results_.back().get();
  if (PQntuples(identity) == 1 && PQnfields(identity) == 2)
    answer.started_at = parse_server_id(PQgetvalue(identity, 0, 1));
  close();
  finish(std::move(answer));
}

void Probe::set_up() {
  state_ = State::SettingUp;
  deadline_.arm(target_.query_timeout);
  send(service_settings_sql({.server_version = PQserverVersion(connection_.get())}));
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
  // A few kilobytes always fit into an idle socket, unless the peer has gone.
  if (PQsendQuery(connection_.get(), sql.c_str()) == 0 || PQflush(connection_.get()) != 0)
    return query_failed();
  watch(false);
}

void Probe::on_ready() {
  if (state_ == State::Idle) { // something unasked: the end of the connection, most likely
    if (PQconsumeInput(connection_.get()) != 0 && PQstatus(connection_.get()) == CONNECTION_OK)
      return;
    close();
    return connect();
  }
  const bool alive =
      PQconsumeInput(connection_.get()) != 0 && PQstatus(connection_.get()) == CONNECTION_OK;
  while (alive) {
    // PQgetResult() blocks unless the next result has arrived completely.
    if (PQisBusy(connection_.get()) != 0) return;
    PGresult* result = PQgetResult(connection_.get());
    if (result == nullptr) break;
    results_.emplace_back(result);
  }
  if (state_ == State::Identifying) return logged_in();
  const auto is_set = [](auto& one) { return PQresultStatus(one.get()) == PGRES_COMMAND_OK; };
  if (state_ == State::SettingUp && alive && !results_.empty() &&
      std::ranges::all_of(results_, is_set)) {
    results_.clear();
    return query();
  }
  if (!alive || results_.empty()) return query_failed();
  pending_.empty() ? role_answered() : details_answered();
}

void Probe::role_answered() {
  const PGresult* result = results_.front().get();
  if (PQntuples(result) != 1 || PQnfields(result) != 1) return query_failed();
  answer_ = {};
  answer_.answer = shmem::Answer::Ok;
  answer_.fresh = !reused_;
  answer_.asked = asked_;
  answer_.pids = target_.pids;
  answer_.in_recovery = PQgetvalue(result, 0, 0)[0] == 't' ? 1 : 0;
  pending_ = queries_.due(target_, answer_.in_recovery == 1, monotonic_now());
  ask_details();
}

// The server stops at the first error, so the queries behind that one are sent again.
void Probe::details_answered() {
  for (const auto& result : results_) {
    if (pending_.empty()) break;
    const CheckQuery query = pending_.front();
    pending_.erase(pending_.begin());
    if (PQresultStatus(result.get()) == PGRES_TUPLES_OK) {
      read_check_result(query, result.get(), answer_);
      queries_.succeeded(query);
    } else {
      queries_.failed(query, error_of(result.get()).text(), monotonic_now());
    }
  }
  ask_details();
}

void Probe::ask_details() {
  results_.clear();
  std::string sql;
  for (const CheckQuery query : pending_)
    sql += check_sql(query, target_, PQserverVersion(connection_.get())) + ';';
  if (!sql.empty()) return send(sql);
  answer_.errors = queries_.errors();
  answer_.answered = monotonic_now();
  state_ = State::Idle;
  deadline_.disarm();
  finish(std::move(answer_));
}

// The connection has ended, or the server has not returned its role.
void Probe::query_failed() {
  if (state_ == State::Identifying) return logged_in();
  const ServerError error = results_.empty() ? ServerError{} : error_of(results_.back().get());
  close();
  // The kept connection has failed, which proves nothing: only a fresh connect tells.
  if (reused_) return connect();
  ProbeAnswer answer;
  answer.fresh = true;
  answer.asked = asked_;
  if (error.sqlstate.empty()) {
    answer.answer = shmem::Answer::Garbled;
    answer.text = "the connection was closed during the health check";
  } else {
    answer.answer = answer_of_sqlstate(error.sqlstate.c_str());
    // The login has succeeded, so this is not about credentials.
    if (answer.answer == shmem::Answer::BadCredentials) answer.answer = shmem::Answer::Error;
    answer.text = error.text();
  }
  finish(std::move(answer));
}

// Without a user nothing but the connect itself can be tried.
void Probe::connect_bare() {
  sockaddr_storage address{};
  socklen_t size = 0;
  if (target_.address.empty() || target_.address.front() == '/') {
    auto& local = reinterpret_cast<sockaddr_un&>(address);
    const std::string path = fmt::format(
        "{}/.s.PGSQL.{}", target_.address.empty() ? "/tmp" : target_.address, target_.port);
    local.sun_family = AF_UNIX;
    std::strncpy(local.sun_path, path.c_str(), sizeof local.sun_path - 1);
    size = sizeof local;
  } else if (auto& v4 = reinterpret_cast<sockaddr_in&>(address);
             inet_pton(AF_INET, target_.address.c_str(), &v4.sin_addr) == 1) {
    v4.sin_family = AF_INET;
    v4.sin_port = htons(static_cast<std::uint16_t>(target_.port));
    size = sizeof v4;
  } else {
    auto& v6 = reinterpret_cast<sockaddr_in6&>(address);
    inet_pton(AF_INET6, target_.address.c_str(), &v6.sin6_addr);
    v6.sin6_family = AF_INET6;
    v6.sin6_port = htons(static_cast<std::uint16_t>(target_.port));
    size = sizeof v6;
  }
  bare_.reset(::socket(address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  state_ = State::Bare;
  deadline_.arm(target_.connect_timeout);
  const int connected = ::connect(bare_.get(), reinterpret_cast<sockaddr*>(&address), size);
  const auto judge_socket = [this](int error) {
    ProbeAnswer answer;
    answer.fresh = true;
    answer.answer = error == 0 ? shmem::Answer::Ok
                    : error == EHOSTUNREACH || error == ENETUNREACH || error == ETIMEDOUT
                        ? shmem::Answer::Silent
                        : shmem::Answer::Refused;
    if (error != 0) answer.text = std::strerror(error);
    close();
    finish(std::move(answer));
  };
  if (connected == 0 || errno != EINPROGRESS) return judge_socket(connected == 0 ? 0 : errno);
  write_.watch_write(loop_, bare_.get(), [this, judge_socket] {
    int error = 0;
    socklen_t length = sizeof error;
    getsockopt(bare_.get(), SOL_SOCKET, SO_ERROR, &error, &length);
    const auto judge_now = judge_socket; // close() below frees the event that holds this closure
    loop_.defer([this, judge_now, error] {
      if (state_ == State::Bare) judge_now(error);
    });
    write_.disarm();
  });
  write_.arm();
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

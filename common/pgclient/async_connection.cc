#include "common/pgclient/async_connection.h"

#include "common/base/io/login_warnings.h"
#include "common/base/sqlstate.h"
#include "common/security/password_request.h"

// The packages must also start with RHEL 9's libpq 13, which lacks these. ServerQuery then sends
// nothing pipelined.
#pragma weak PQenterPipelineMode
#pragma weak PQexitPipelineMode
#pragma weak PQpipelineStatus
#pragma weak PQpipelineSync

namespace weir {

void AsyncConnection::close() {
  socket_.release();
  connection_.reset();
  results_.clear();
  read_on_.disarm();
  pipelined_ = 0;
  session_ = ServiceSession();
  awaits_results_ = has_reported_results_ = opens_session_ = false;
}

void AsyncConnection::connect(PGVerbosity verbosity) {
  close();
  was_accepted_ = began_tls_ = false;
  // A forked process inherits the TLS session, but neither uses nor closes it.
  connection_.reset(PQconnectStart(security::service_conninfo(login_).c_str()));
  if (PQstatus(get()) == CONNECTION_BAD) return handler_(Outcome::LoginFailed);
  PQsetErrorVerbosity(get(), verbosity);
  const auto on_notice = [](void* self, const PGresult* notice) {
    auto& connection = *static_cast<AsyncConnection*>(self);
    const auto field = [notice](int code) {
      const char* text = PQresultErrorField(notice, code);
      return std::string_view(text != nullptr ? text : "");
    };
    if (field(PG_DIAG_SQLSTATE) == sqlstate::kCrashShutdown) {
      connection.has_crash_warning_ = true;
    } else if (PQstatus(connection.get()) == CONNECTION_AUTH_OK &&
               field(PG_DIAG_SEVERITY_NONLOCALIZED) == "WARNING") {
      log_login_warning(PQuser(connection.get()), field(PG_DIAG_MESSAGE_PRIMARY),
                        field(PG_DIAG_MESSAGE_DETAIL));
    }
  };
  PQsetNoticeReceiver(get(), on_notice, this);
  socket_.watch_write(loop_, PQsocket(get()), [this] { poll(); });
}

void AsyncConnection::poll() {
  began_tls_ = began_tls_ || PQsslInUse(get()) != 0;
  const security::NextLoginStep step = security::next_login_step(get(), login_);
  if (step == security::NextLoginStep::Wait) return;
  // First, because libpq replaces the socket when it retries with or without TLS.
  socket_.release();
  if (step == security::NextLoginStep::Refuse) return handler_(Outcome::PasswordWithheld);
  switch (PQconnectPoll(get())) {
  case PGRES_POLLING_WRITING:
    return socket_.watch_write(loop_, PQsocket(get()), [this] { poll(); });
  case PGRES_POLLING_READING:
    was_accepted_ = true;
    return socket_.watch_read(loop_, PQsocket(get()), [this] { poll(); });
  case PGRES_POLLING_OK:
    PQsetnonblocking(get(), 1);
    socket_.watch_read(loop_, PQsocket(get()), [this] { read(); });
    return handler_(Outcome::LoggedIn);
  default: return handler_(Outcome::LoginFailed);
  }
}

bool AsyncConnection::send(const std::string& sql) {
  // An open transaction has the settings already.
  const std::string text = PQtransactionStatus(get()) == PQTRANS_IDLE ? session_.query(sql) : sql;
  const bool is_sent = await_results(PQsendQuery(get(), text.c_str()));
  if (text != sql) leading_results_ = session_.leading_statements();
  return is_sent;
}

bool AsyncConnection::open_session() {
  opens_session_ = true;
  return send(std::string(ServiceSession::kOpeningQuery));
}

void AsyncConnection::on_opened() {
  const Result<std::string> settings = weir::open_session(session_, {}, get(), last_result());
  if (!settings || settings->empty()) return handler_(Outcome::Answered);
  if (!send(*settings)) handler_(Outcome::Lost);
}

bool AsyncConnection::await_results(int sent) {
  results_.clear();
  leading_results_ = 0;
  // A few kilobytes always fit into an idle socket, unless the peer has gone.
  awaits_results_ = sent != 0 && PQflush(get()) == 0;
  return awaits_results_;
}

bool AsyncConnection::send_pipelined(const char* statement) {
  if (pipelined_ == 0) {
    // It is still on after a call that has failed.
    if (PQpipelineStatus(get()) != PQ_PIPELINE_OFF || PQenterPipelineMode(get()) == 0) return false;
    results_.clear();
  }
  const bool is_sent =
      PQsendQueryPrepared(get(), statement, 0, nullptr, nullptr, nullptr, 0) != 0 &&
      PQpipelineSync(get()) != 0 && PQflush(get()) == 0;
  if (is_sent) ++pipelined_;
  return is_sent;
}

void AsyncConnection::read_pipeline() {
  if (std::exchange(has_reported_results_, false)) results_.clear();
  bool was_null = false;
  while (PQisBusy(get()) == 0) {
    LibpqResult result(PQgetResult(get()));
    // One null precedes the Sync's result. After two errors in a row, a libpq before 15.6 loses its
    // place in the pipeline and returns nothing else.
    const bool is_stuck = std::exchange(was_null, result == nullptr) && result == nullptr;
    if (is_stuck || PQstatus(get()) != CONNECTION_OK) return handler_(Outcome::Lost);
    if (result == nullptr) continue;
    if (PQresultStatus(result.get()) != PGRES_PIPELINE_SYNC) {
      results_.push_back(std::move(result));
      continue;
    }
    has_reported_results_ = --pipelined_ > 0;
    if (pipelined_ > 0) {
      read_on_.arm(Milliseconds::zero());
    } else {
      PQexitPipelineMode(get());
    }
    return handler_(Outcome::Answered);
  }
}

void AsyncConnection::read() {
  if (PQconsumeInput(get()) == 0 || PQstatus(get()) != CONNECTION_OK)
    return handler_(Outcome::Lost);
  if (pipelined_ > 0) return read_pipeline();
  if (!awaits_results_) PQisBusy(get()); // libpq reports a notice only when it parses its input
  // PQgetResult() blocks unless the next result has arrived completely.
  while (awaits_results_ && PQisBusy(get()) == 0) {
    LibpqResult result(PQgetResult(get()));
    awaits_results_ = result != nullptr;
    if (!awaits_results_)
      return std::exchange(opens_session_, false) ? on_opened() : handler_(Outcome::Answered);
    if (leading_results_ > 0 && PQresultStatus(result.get()) == PGRES_COMMAND_OK) {
      --leading_results_;
    } else {
      results_.push_back(std::move(result));
    }
  }
}

} // namespace weir

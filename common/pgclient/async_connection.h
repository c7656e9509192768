// A libpq connection on the event loop. It logs in, sends, and collects results, and never blocks.
// Time limits, passwords and the meaning of a failure are up to its owner.
#pragma once

#include <functional>
#include <utility>

#include "common/base/io/event.h"
#include "common/pgclient/libpq.h"
#include "common/security/libpq_tls.h"

namespace weir {

class AsyncConnection {
public:
  // PasswordWithheld: see password_request.h. Lost also occurs between two queries.
  enum class Outcome { LoggedIn, LoginFailed, PasswordWithheld, Answered, Lost };

  // `login` must outlive this object. `handler` may destroy it. After a failure, get() has libpq's
  // message until close().
  AsyncConnection(EventLoop& loop, const security::ServiceLogin& login,
                  std::function<void(Outcome)> handler)
      : loop_(loop), login_(login), handler_(std::move(handler)) {}

  // May report LoginFailed before it returns.
  void connect(PGVerbosity verbosity);
  void close();
  // Sends `sql` as ServiceSession::query(), whose own results are dropped. False if the connection
  // is lost; no Answered follows then.
  bool send(const std::string& sql);
  // The same for opening the ServiceSession. That has failed if last_result() is an error.
  bool open_session();
  bool has_own_session() const { return session_.is_own(); }
  // The same after another of libpq's PQsend functions, which has returned `sent`.
  bool await_results(int sent);
  // The same for a prepared statement. Further calls may follow before it is answered, and each
  // gets its own Answered.
  bool send_pipelined(const char* statement);
  // Of the last query, as far as they have arrived.
  const std::vector<LibpqResult>& results() const { return results_; }
  const PGresult* last_result() const { return results_.empty() ? nullptr : results_.back().get(); }
  PGconn* get() const { return connection_.get(); }
  // How far the last login came.
  bool was_accepted() const { return was_accepted_; }
  bool began_tls() const { return began_tls_; }
  // True once after a server has warned that another of its processes has crashed.
  bool take_crash_warning() { return std::exchange(has_crash_warning_, false); }

private:
  void poll();
  void read();
  void read_pipeline();
  void on_opened();

  EventLoop& loop_;
  const security::ServiceLogin& login_;
  std::function<void(Outcome)> handler_;
  std::unique_ptr<PGconn, LibpqDeleter> connection_;
  std::vector<LibpqResult> results_;
  ServiceSession session_;
  std::size_t leading_results_ = 0; // still to be dropped
  FdEvent socket_;
  // libpq may have read the next reply of a pipeline already.
  Timer read_on_{loop_, [this] { read(); }};
  int pipelined_ = 0; // unanswered calls of send_pipelined()
  bool has_reported_results_ = false;
  bool awaits_results_ = false;
  bool opens_session_ = false;
  bool was_accepted_ = false;
  bool began_tls_ = false;
  bool has_crash_warning_ = false;
};

} // namespace weir

// Statements of the parent or the watchdog to a server, over a libpq connection on its loop:
// nothing here ever blocks. For what is asked rarely and one after the other; checks are health's.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/base/io/event.h"
#include "common/pgclient/async_connection.h"
#include "common/security/login_token.h"

namespace weir {

// Where and as whom.
using ServerLogin = security::ServiceLogin;

// A connection of the one can serve the other.
bool is_same_login(const ServerLogin& a, const ServerLogin& b);

class ServerQuery {
public:
  // The rows of the last statement, or the server's error, its SQLSTATE kept; 08006 if there was no
  // answer (in time). Called from the loop, never from within ask(), and once for each ask(). It
  // may destroy the ServerQuery.
  using Done = std::function<void(Result<SqlRows>)>;

  ServerQuery(EventLoop& loop, ServerLogin login);

  // SQL: what a simple Query may be. If there is no connection, it first logs in and opens
  // its ServiceSession; LIMIT is for all of it. One at a time.
  void ask(std::string sql, Milliseconds limit, Done done);
  // The same for SQL whose locks or settings must outlast its transaction. Behind a pooler it is
  // not sent, and the error is 0A000.
  void ask_in_session(std::string sql, Milliseconds limit, Done done);
  // As ask(), for one statement that is asked often. It stays prepared unless there is a pooler. A
  // ServerQuery keeps only one. It may be sent before this returns.
  void ask_prepared(const std::string& sql, Milliseconds limit, Done done);
  // While that statement is unanswered, ask_again() sends it once more on the same connection. The
  // answers come in order. If the connection ends, only the first `done` is called.
  bool can_ask_again() const {
    return busy() && question_ == Question::Prepared && statement_ == Statement::Prepared &&
           !start_.armed();
  }
  void ask_again(Done done);
  // As server_version_num; 0 without a connection.
  int server_version() const {
    return stage_ != Stage::Closed ? PQserverVersion(connection_.get()) : 0;
  }
  // `closed` is called when the server ends the connection between two queries.
  void on_idle_close(std::function<void()> closed) { closed_ = std::move(closed); }
  bool busy() const { return done_ != nullptr; }
  // Ends the connection; what was asked gets no answer.
  void close();

private:
  enum class Stage { Closed, SettingUp, Ready }; // Closed includes the login
  enum class Statement { None, Preparing, Prepared };
  enum class Question { Plain, InSession, Prepared };
  void log_in();
  void connect();
  void login_failed();
  void on_outcome(AsyncConnection::Outcome outcome);
  void send_question();
  bool send_statement();
  void on_results();
  void finish(Result<SqlRows> result);
  void failed(const char* what);
  void close_with(const Error& error);

  ServerLogin login_;
  security::LoginToken token_;
  AsyncConnection connection_;
  Timer deadline_;
  Timer start_;
  std::string sql_;
  Done done_;
  std::vector<Done> followers_; // of ask_again()
  Milliseconds limit_{};        // for each of them, from the answer before it
  std::function<void()> closed_;
  Stage stage_ = Stage::Closed;
  Statement statement_ = Statement::None;
  Question question_ = Question::Plain; // the current one
};

} // namespace weir

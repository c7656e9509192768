// Something that pgweir itself asks of a backend: replayed session state, the reset between two
// clients, catalogue look-ups, facts of a login. Sends bytes, collects what comes until the
// expected number of ReadyForQuery, calls back.
//
// The connection may still have the statement_timeout of whoever had it before, and nobody's is
// meant for these: what a server has cancelled outside of a block is sent again, a few times.
// (Clients' requests to cancel never reach it: see ClientSession::cancel.)
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "child/backend/backend.h"
#include "child/backend/backend_services.h"
#include "common/base/error.h"

namespace weir::child {

using QueryRows = std::vector<std::vector<std::optional<std::string>>>;

// Empty unless there is one row of one column that is not null.
inline std::string only_value(const QueryRows& rows) {
  return rows.size() == 1 && rows[0].size() == 1 ? rows[0][0].value_or("") : "";
}

struct InternalResult {
  std::optional<Error> error; // the first one
  bool lost = false;          // the connection ended; the backend is closed
  bool timed_out = false;     // lost because the time limit was reached
  char status = 'I';
  QueryRows rows;
  std::vector<std::pair<std::string, std::string>> parameters; // ParameterStatus that came with it
  std::vector<std::string> notifications; // ... and whole NotificationResponses
  std::vector<ResultShape> shapes;        // one for each Describe of a statement
};

class InternalQuery final : public BackendUser {
public:
  using Done = std::function<void(InternalResult&)>;
  // Rows beyond this many bytes are dropped: pgweir asks for little.
  static constexpr std::size_t kMaxBytes = 4U << 20U;
  static constexpr int kMaxTries = 10;

  // Becomes the backend's user until DONE is called; the object destroys itself afterwards. DONE
  // may hand the backend to another user. A query that is no longer wanted is given up with
  // abandon(). After `timeout` (zero: internal_query_timeout) the query is cancelled on the server,
  // the backend is closed and the result is `lost`.
  static InternalQuery* start(const BackendServices& services, Backend& backend,
                              std::string messages, int ready_expected, Done done,
                              Milliseconds timeout = {});
  // DONE will not be called; the owner must close the backend.
  void abandon();

private:
  InternalQuery(const BackendServices& services, Backend& backend, std::string messages,
                int ready_expected, Done done);

  std::size_t on_backend_bytes(Backend& backend, Bytes bytes) override;
  void on_backend_lost(Backend& backend, const Error& error) override;
  // False if the server broke the protocol.
  bool take(Backend& backend, char tag, Bytes body);
  bool sends_again();
  void time_out(Milliseconds timeout);
  void finish();

  const BackendServices& services_;
  Backend* backend_;
  std::string messages_;
  int ready_asked_;
  int ready_expected_;
  int tries_ = 1;
  std::int64_t started_ms_;
  Timer deadline_;
  Done done_;
  InternalResult result_;
  std::size_t bytes_ = 0;
  std::string long_; // a message that is longer than what is read at once, as far as it is here
  std::size_t missing_ = 0; // ... and how much is not
  bool skips_ = false;      // it is too long to be kept
};

} // namespace weir::child

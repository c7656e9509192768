// Runs the queries that a session sends on its own behalf, each with a deadline.
// Components only describe such a query and interpret its result, so they need no server.
#pragma once

#include "child/backend/internal_query.h"
#include "child/session/core/client_context.h"

namespace weir::child {

// What the session does after a setup query.
enum class SetupOutcome : std::uint8_t {
  Continue,  // serve the batch again
  Release,   // release the idle connections first
  Moved,     // roll back the transaction's copies on other nodes first
  Reconnect, // close the connection and choose a node again
  SkipNode,  // the same, without this node
  AwaitPrimary,
  Refuse,     // answer the batch with the result's error
  Disconnect, // end the session with that error
};

struct SetupQuery {
  using Handler = std::function<SetupOutcome(InternalResult&)>;

  Backend& backend;
  std::string messages;
  // Without a handler the query runs in the background, and an error counts as a lost connection.
  Handler handler;
  int ready_count = 1;
  bool keeps_unnamed = false; // the server's unnamed statement survives it
  bool takes_locks = false;   // it prepares a client's statement, which may wait behind DDL
  bool is_cancelable = false; // by the client's cancel request
  bool handles_loss = false;  // the handler is also called if the connection is lost
  // For a query in the background: gets its result, and deals with any error but a loss.
  std::function<void(const InternalResult&)> listener{};
  // A query in the background on another connection, which is sent at the same time.
  std::unique_ptr<SetupQuery> companion{};
  Monotonic sent_at{};
};
// Null: there is nothing to do.
using SetupQueryPtr = std::unique_ptr<SetupQuery>;

SetupQueryPtr setup_messages(Backend& backend, std::string messages, SetupQuery::Handler handler,
                             int ready_count = 1);
SetupQueryPtr setup_sql(Backend& backend, std::string_view sql, SetupQuery::Handler handler = {});
// Aborts the backend's transaction, and then refuses the batch with `error`.
SetupQueryPtr setup_abort(Backend& backend, Error error);

// Runs `sql` as a statement and portal with that name, and closes both. A Query message would
// destroy the client's unnamed ones.
void encode_named_run(std::string& messages, std::string_view name, std::string_view sql);
// Adds a Sync to messages that do not use the unnamed statement.
SetupQueryPtr setup_named(Backend& backend, std::string messages, SetupQuery::Handler handler = {});
// Runs the statements in a transaction or savepoint of their own. The client's transaction and its
// unnamed statement survive them, even if one fails.
SetupQueryPtr setup_check(Backend& backend, std::initializer_list<std::string_view> statements,
                          SetupQuery::Handler handler);

class SetupRunner {
public:
  using Done = std::function<void(SetupQuery&, InternalResult&)>;

  explicit SetupRunner(const ClientContext& client) : client_(client) {}

  // A timeout counts as a lost connection. Otherwise the connection returns to its previous user
  // before `done` is called.
  void start(SetupQueryPtr query, Done done);
  // `done` will not be called. The caller must close the connection.
  void abandon(const Backend& backend);
  bool uses(const Backend& backend) const {
    return std::ranges::any_of(running_,
                               [&](auto& one) { return &one.query->backend == &backend; });
  }
  // The query that the session waits for, or null.
  const SetupQuery* foreground() const;

private:
  struct Running {
    SetupQueryPtr query;
    InternalQuery* internal = nullptr;
  };
  Running take(const Backend& backend);

  const ClientContext& client_;
  std::vector<Running> running_;
};

} // namespace weir::child

// What every part of a session works on: its input and output, the current batch, its settings, its
// transaction and its connections. A component that changes none of them takes a const reference.
#pragma once

#include "child/protocol/batch_reader.h"
#include "child/protocol/prepared.h"
#include "child/session/core/parameter_reporter.h"
#include "child/session/core/parse_context.h"
#include "child/session/core/query_cancel.h"
#include "child/session/core/session_timers.h"

namespace weir::child {

enum class ClientState : std::uint8_t {
  // The loop reads input in these three.
  Startup,
  Idle,
  InExchange,
  Preparing, // a setup query runs
  Sharing,   // its read is on a shared connection
  Closing,
  // The reasons for waiting.
  AwaitBackend,  // a pool's queue, or a server login
  AwaitPrimary,  // admission
  AwaitListener, // the shared LISTEN connection
  AwaitSignal,   // the child that has the target of pg_cancel_backend()
  AwaitCatalog,
  AwaitFill,        // another session that fetches the same result for the query cache
  AwaitReplay,      // a standby, or a sample of the primary's position
  AwaitCommit,      // the outcome of a lost COMMIT
  AwaitServerCheck, // see TerminationCheck
};

struct SessionCore {
  SessionCore(const ClientContext& context, Stream& stream) : client(context), output(stream) {}
  ~SessionCore() = default;
  SessionCore(const SessionCore&) = delete;
  SessionCore& operator=(const SessionCore&) = delete;

  // A statement, a transaction or a setup query needs the connection.
  bool is_in_use(const Backend& backend) const {
    const bool has_transaction =
        backend.node() == transaction.node() || backend.node() == transaction.ties().node();
    return has_transaction || connections.is_busy(backend) ||
           (&backend == connections.active() && !exchange.at_sync_point());
  }
  // These two are of the current batch.
  bool has_waited(Milliseconds limit) const { return client.now() - timers.query_since() >= limit; }
  Monotonic wait_deadline() {
    return attempt.deadline(client.now(), client.login->limits.query_wait);
  }

  const ClientContext& client;
  BatchReader reader;
  ClientWriter output;
  Attempt attempt;
  Exchange exchange;
  SessionState state;
  StatementNames names;
  Transaction transaction{state};
  SessionTimers timers{client, state, transaction, exchange};
  ParameterReporter parameters{client, output};
  ParseContext parsing{client, state};
  SetupRunner runner{client};
  ConnectionSet connections{client, runner};
  QueryCancel cancel{client, exchange, connections};
};

} // namespace weir::child

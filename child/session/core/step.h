// What the parts of a session ask of its loop. They decide, and only RequestLoop acts.
#pragma once

#include "child/session/core/setup_runner.h"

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
  AwaitServerCheck, // see TerminationCheck and CrashGuard
};

// How an exchange has ended.
enum class Outcome : std::uint8_t {
  Relayed, // a server has answered
  Local,   // pgweir has answered the current batch
  Lost,    // pgweir has answered what was sent to a lost server
  Retry,   // the client has seen nothing, and the batch is served again
};

struct [[nodiscard]] Step {
  enum Kind : std::uint8_t {
    Next,           // continue with the next step
    Restart,        // read again: the same batch, or the next one if this one is done
    Wait,           // an event of a connection will run the loop again
    Park,           // enter `phase`, and wait in the WaitQueue
    Sleep,          // enter `phase`; the part has arranged for an event
    AwaitPrimary,   // wait until the batch can be admitted
    Acquire,        // request a connection to `node`, and restart
    Query,          // run `query`, and restart
    Answered,       // the client has pgweir's own reply to the batch
    PartlyAnswered, // the same, but more of the reply follows
    Refuse,         // answer the batch with `error`
    Disconnect,     // end the session with `error`
    ShutDown,       // end it as an administrator would
    Terminate,      // the client has ended it
  };

  Step(Kind what) : kind(what) {}
  Step(const Step&) = delete;
  Step(Step&&) noexcept = default;
  Step& operator=(const Step&) = delete;
  Step& operator=(Step&&) noexcept = default;
  [[gnu::always_inline]] ~Step() = default; // a request ends a dozen of them
  static Step park(ClientState reason) { return with(Park, &Step::phase, reason); }
  static Step sleep(ClientState reason) { return with(Sleep, &Step::phase, reason); }
  static Step acquire(int id) { return with(Acquire, &Step::node, id); }
  static Step run(SetupQueryPtr setup) { return with(Query, &Step::query, std::move(setup)); }
  static Step refuse(Error why) {
    return with(Refuse, &Step::error, std::make_unique<Error>(std::move(why)));
  }
  static Step disconnect(Error why) {
    return with(Disconnect, &Step::error, std::make_unique<Error>(std::move(why)));
  }
  bool operator==(Kind other) const { return kind == other; }

  Kind kind;
  ClientState phase = ClientState::Idle;
  int node = -1;
  SetupQueryPtr query;
  std::unique_ptr<Error> error;

private:
  template <typename Value> static Step with(Kind what, Value Step::*field, Value value) {
    Step step(what);
    step.*field = std::move(value);
    return step;
  }
};

} // namespace weir::child

// The messages that make a backend catch up with a session, to be sent outside any transaction
// block: all of it is one implicit transaction (DISCARD ALL excepted), so that either everything or
// nothing of it counts. Pure.
#pragma once

#include <string>

#include "child/state/session_state.h"

namespace weir::child {

struct ReplayMessages {
  std::string bytes;
  int ready = 0;         // how many ReadyForQuery will come
  bool discards = false; // prepared statements of the backend are gone afterwards
};

ReplayMessages replay_messages(const Replay& replay);

enum class PreludeCommit : std::uint8_t {
  // No error of the client's undoes the prelude, default_transaction_* count for the client's
  // transaction, and VACUUM and its like may follow. This takes two more statements.
  BeforeBatch,
  WithBatch, // an error of the batch undoes it
};

// The same, but for DISCARD ALL, to stand in front of a client's batch: without a Sync, and with
// one Close, which is its end.
std::string prelude_messages(const Replay& replay, PreludeCommit commit);

// Sets those of PARAMETERS again that a RESET has taken back to the server's values, and those of
// LOCAL until the end of the block; what the client has set itself since stays. One ReadyForQuery,
// in or outside of a block.
std::string restore_messages(const SessionState::Parameters& parameters,
                             const SessionState::Parameters& local);

// The same without a query, behind which the block could not be given other modes (SET
// TRANSACTION): only for PARAMETERS that the client has not set since. Empty if a value cannot be
// given by SET as it stands.
std::string restore_by_set(const SessionState::Parameters& parameters,
                           const SessionState::Parameters& local);

} // namespace weir::child

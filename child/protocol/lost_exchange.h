// Whether the loss of a server during a request can be hidden from the client, whose connection is
// otherwise closed (rule 68). Pure; see test/unit/child/lost_exchange_test.cc for the table.
#pragma once

#include <cstdint>
#include <vector>

#include "child/protocol/reply_tracker.h"
#include "parser/facts.h"

namespace weir::child {

// One exchange of which the client does not have the end: a Query, or a batch.
struct LostExchange {
  // What its statements may have done; those that were answered are not among them.
  enum class Did : std::uint8_t {
    Show,
    Write,
    WriteAtOnce, // may commit by itself: VACUUM, CALL
    Savepoint,   // also RELEASE and ROLLBACK TO
    Begin,
    Commit,
    CommitAndChain,
    Rollback,
    RollbackAndChain,
    Anything
  };
  std::vector<Did> did;
  // its messages that are still to be answered, as far as they are known
  std::vector<Sent> unanswered;
  bool has_tag = false; // it is a Query, and the client has the tag of its first statement
  bool asks = true;     // there are some, beside its Sync
  bool ended = true;    // its Sync was sent
};

// Appends what FACTS may have done; null: they are not known.
void add_what_was_done(const parser::StatementFacts* facts, std::vector<LostExchange::Did>& did);

// The session before the first lost exchange.
struct LostSession {
  char status = 'I';
  bool has_savepoints = false;
  bool is_pipeline = false; // see Exchange::is_pipeline()
};

struct LostAnswer {
  enum class Reply : std::uint8_t {
    InFailedTransaction, // the error 25P02, as the server would have answered
    Ready,               // the client already has an error or its tag
    Rollback,            // the request is a ROLLBACK, and as good as done
    Disconnect,
  };
  Reply reply = Reply::Disconnect;
  bool in_doubt = false;   // something may have been committed
  char status = 'I';       // of the ReadyForQuery
  bool same_block = false; // the transaction that has failed was open before the request
};

// A transaction that is not known to have ended has failed. Otherwise the client's next writes
// would commit by themselves. `exchanges` is not empty.
LostAnswer answer_lost(const std::vector<LostExchange>& exchanges, const LostSession& session);

} // namespace weir::child

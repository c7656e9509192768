// What a client is told of the exchanges that were under way when their server was lost, one after
// the other: rule 17 of the session rules. Pure; see test/unit/child/lost_exchange_test.cc for the
// table.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "child/protocol/reply_tracker.h"
#include "parser/facts.h"

namespace weir::child {

// One exchange of which the client does not have the end: a Query, or a batch.
struct LostExchange {
  // What its statements may have done; those that were answered are not among them.
  enum class Did : std::uint8_t {
    Write,
    WriteAtOnce, // may commit by itself: VACUUM, CALL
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
  bool asks = true;  // there are some, beside its Sync
  bool ended = true; // its Sync was sent
};

// Appends what FACTS may have done; null: they are not known.
void add_what_was_done(const parser::StatementFacts* facts, std::vector<LostExchange::Did>& did);

struct LostAnswers {
  struct Answer {
    std::string_view sqlstate; // of its ERROR; empty: there is none
    bool rolls_back = false;   // it is a ROLLBACK, and as good as done
    char status = 'I';         // of its ReadyForQuery
  };
  std::vector<Answer> answers; // one for each exchange
  bool same_block = false;     // the block that has failed was open before the first of them
};

// STATUS: of the transaction before the first of them. A block that is not known to have ended has
// failed: else the client's next writes would be transactions of their own.
LostAnswers answer_lost(const std::vector<LostExchange>& exchanges, char status);

} // namespace weir::child

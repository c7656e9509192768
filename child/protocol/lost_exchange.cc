#include "child/protocol/lost_exchange.h"

#include <algorithm>

namespace weir::child {
namespace {

using Did = LostExchange::Did;

// Follows the transactions that the client has sent. Their work is in doubt if a COMMIT was sent
// too.
struct Transactions {
  bool open = false;
  bool failed = false;
  bool uses_savepoints = false; // the open one does
  bool has_changed = false;     // one has begun or ended
  bool in_doubt = false;

  // `ended`: the end of its exchange was sent, which commits what stands alone.
  void add(Did did, bool ended) {
    switch (did) {
    case Did::Begin:
      if (!open) change(true);
      break;
    case Did::Commit:
    case Did::CommitAndChain:
      in_doubt |= !failed;
      return change(open && did == Did::CommitAndChain);
    case Did::Rollback:
    case Did::RollbackAndChain: return change(open && did == Did::RollbackAndChain);
    case Did::Savepoint: // ROLLBACK TO can make a failed transaction commit after all
      uses_savepoints = true;
      failed = false;
      break;
    case Did::Show: break;
    case Did::Write: in_doubt |= !open && ended; break;
    case Did::WriteAtOnce: in_doubt |= !open; break;
    case Did::Anything: in_doubt = true; break;
    }
  }

  void change(bool is_open) {
    has_changed |= open || is_open;
    open = is_open;
    failed = uses_savepoints = false;
  }
};

// Only a server can answer another statement, even a plain read, which `did` leaves out.
bool is_only_rollback(const LostExchange& exchange) {
  const std::vector<Sent>& messages = exchange.unanswered;
  const auto statements =
      std::ranges::count(messages, Sent::Execute) + std::ranges::count(messages, Sent::Query);
  if (exchange.did != std::vector{Did::Rollback} || statements != 1) return false;
  return std::ranges::count(messages, Sent::Parse) <= std::ranges::count(messages, Sent::Bind);
}

} // namespace

void add_what_was_done(const parser::StatementFacts* facts, std::vector<Did>& did) {
  using parser::StatementKind;
  if (facts == nullptr) return did.push_back(Did::Anything);
  for (const parser::Statement& statement : facts->statements) {
    const bool chain = statement.transaction.chain;
    switch (statement.kind) {
    case StatementKind::Empty: break;
    case StatementKind::Show: did.push_back(Did::Show); break;
    case StatementKind::Begin: did.push_back(Did::Begin); break;
    case StatementKind::Commit: did.push_back(chain ? Did::CommitAndChain : Did::Commit); break;
    case StatementKind::Rollback:
      did.push_back(chain ? Did::RollbackAndChain : Did::Rollback);
      break;
    case StatementKind::Savepoint:
    case StatementKind::Release:
    case StatementKind::RollbackTo: did.push_back(Did::Savepoint); break;
    case StatementKind::TwoPhase: // PREPARE TRANSACTION ends a block; the others stand alone
      did.push_back(Did::WriteAtOnce);
      did.push_back(Did::Commit);
      break;
    case StatementKind::Unknown: did.push_back(Did::Anything); break;
    case StatementKind::Execute:
    case StatementKind::Call:
    case StatementKind::Do:
    case StatementKind::Vacuum:
    case StatementKind::Ddl:
    case StatementKind::OtherWrite: did.push_back(Did::WriteAtOnce); break;
    default: did.push_back(Did::Write); break;
    }
  }
}

LostAnswer answer_lost(const std::vector<LostExchange>& exchanges, const LostSession& session) {
  using Reply = LostAnswer::Reply;
  Transactions sent{.open = session.status != 'I',
                    .failed = session.status == 'E',
                    .uses_savepoints = session.has_savepoints};
  for (const LostExchange& exchange : exchanges) {
    for (const Did did : exchange.did) sent.add(did, exchange.ended);
  }
  LostAnswer answer{.in_doubt = sent.in_doubt,
                    .status = sent.open ? 'E' : 'I',
                    .same_block = sent.open && !sent.has_changed};
  const LostExchange& request = exchanges.front();
  const bool is_one_request = exchanges.size() == 1 && request.ended && !session.is_pipeline;
  // After an error, the client would return to a savepoint and count on its earlier work.
  if (!is_one_request || (sent.open && sent.uses_savepoints)) return answer;
  if (!sent.open && is_only_rollback(request)) {
    answer.reply = request.has_tag ? Reply::Ready : Reply::Rollback;
  } else if (!request.asks) {
    answer.reply = Reply::Ready;
  } else if (answer.same_block && sent.failed) {
    answer.reply = Reply::InFailedTransaction;
  }
  return answer;
}

} // namespace weir::child

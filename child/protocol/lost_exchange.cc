#include "child/protocol/lost_exchange.h"

#include <algorithm>
#include <cstddef>

#include "common/base/sqlstate.h"

namespace weir::child {
namespace {

using Did = LostExchange::Did;

// The transactions that the client has sent, by number: what was done in one is done if its COMMIT
// was sent too.
class Transactions {
public:
  explicit Transactions(char status) : open_(status != 'I'), failed_(status == 'E') {}

  // ENDED: the end of its exchange was sent, which commits what stands alone.
  void add(Did did, bool ended) {
    switch (did) {
    case Did::Begin:
      if (!open_) begin();
      break;
    case Did::Commit:
    case Did::CommitAndChain:
      if (!failed_) doubtful();
      return end(did == Did::CommitAndChain);
    case Did::Rollback:
    case Did::RollbackAndChain: return end(did == Did::RollbackAndChain);
    case Did::Write:
    case Did::WriteAtOnce:
      if (!open_ && (ended || did == Did::WriteAtOnce)) doubtful();
      break;
    case Did::Anything: doubtful(); break;
    }
  }
  // What stands alone is done at the end of its exchange.
  void exchange_ends() {
    if (!open_) ++current_;
  }
  bool open() const { return open_; }
  std::size_t current() const { return current_; }
  bool in_doubt(std::size_t first, std::size_t last) const {
    return std::any_of(doubtful_.begin(), doubtful_.end(),
                       [&](std::size_t one) { return one >= first && one <= last; });
  }

private:
  void begin() {
    ++current_;
    open_ = true;
    failed_ = false;
  }
  void end(bool chain) {
    if (open_) ++current_;
    open_ = open_ && chain;
    failed_ = false;
  }
  void doubtful() { doubtful_.push_back(current_); }

  bool open_;
  bool failed_;
  std::size_t current_ = 0;
  std::vector<std::size_t> doubtful_;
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
    case StatementKind::Empty:
    case StatementKind::Show: break;
    case StatementKind::Begin: did.push_back(Did::Begin); break;
    case StatementKind::Commit: did.push_back(chain ? Did::CommitAndChain : Did::Commit); break;
    case StatementKind::Rollback:
      did.push_back(chain ? Did::RollbackAndChain : Did::Rollback);
      break;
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

LostAnswers answer_lost(const std::vector<LostExchange>& exchanges, char status) {
  struct Span {
    std::size_t first;
    std::size_t last;
    bool open;
  };
  Transactions transactions(status);
  std::vector<Span> spans;
  for (const LostExchange& exchange : exchanges) {
    const std::size_t first = transactions.current();
    for (const Did did : exchange.did) transactions.add(did, exchange.ended);
    spans.push_back({first, transactions.current(), transactions.open()});
    if (exchange.ended) transactions.exchange_ends();
  }
  LostAnswers all;
  for (std::size_t i = 0; i < exchanges.size(); ++i) {
    const Span& span = spans[i];
    // The client knows by now that this transaction has failed, and goes on with it.
    const char before = i > 0 ? all.answers.back().status : status;
    const bool known = before == 'E' && span.open && span.first == span.last;
    LostAnswers::Answer answer;
    answer.status = span.open ? 'E' : 'I';
    answer.rolls_back = !span.open && is_only_rollback(exchanges[i]);
    if (exchanges[i].asks && !answer.rolls_back) {
      answer.sqlstate = known ? sqlstate::kInFailedTransaction
                        : transactions.in_doubt(span.first, span.last)
                            ? sqlstate::kStatementCompletionUnknown
                            : sqlstate::kSerializationFailure;
    }
    all.answers.push_back(answer);
  }
  all.same_block = status != 'I' && transactions.open() && transactions.current() == 0;
  return all;
}

} // namespace weir::child

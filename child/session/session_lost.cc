// Reads that are run again elsewhere, and servers that are lost: see client_session.h.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "child/protocol/lost_exchange.h"
#include "child/protocol/retry.h"
#include "child/session/client_session.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/wire/encode.h"
#include "common/wire/frame.h"

namespace weir::child {
namespace {

bool executes(Sent what) {
  return what == Sent::Execute || what == Sent::Query || what == Sent::FunctionCall;
}

// The answer to one statement that returns nothing.
void encode_done(std::string& out, const std::vector<Sent>& asked, std::string_view tag) {
  for (const Sent what : asked) {
    switch (what) {
    case Sent::Parse: wire::encode_parse_complete(out); break;
    case Sent::Bind: wire::encode_bind_complete(out); break;
    case Sent::DescribeStatement: wire::encode_parameter_description(out, {}); [[fallthrough]];
    case Sent::DescribePortal: wire::encode_no_data(out); break;
    case Sent::Close: wire::encode_close_complete(out); break;
    default: wire::encode_command_complete(out, tag); break;
    }
  }
}

// Of what is told for exchanges that were lost.
std::string_view lost_text(std::string_view sqlstate) {
  if (sqlstate == sqlstate::kInFailedTransaction)
    return "current transaction is aborted, commands ignored until end of transaction block";
  if (sqlstate == sqlstate::kStatementCompletionUnknown)
    return "the server was lost, and it is not known whether what it was asked was done";
  return "the server was lost, and nothing was done";
}

// SAID: why it was lost.
Error lost_error(std::string_view sqlstate, int node, std::string_view said) {
  Error told = make_error(sqlstate, std::string(lost_text(sqlstate)));
  if (sqlstate == sqlstate::kInFailedTransaction) return told;
  told.detail = fmt::format("Node {}: {}.", node, said);
  told.hint = sqlstate == sqlstate::kStatementCompletionUnknown ? "Look before you run it again."
                                                                : "Run it again.";
  return told;
}

} // namespace

// The client has heard nothing of the batch that was retained, and it is dispatched once more.
void ClientSession::take_back_exchange() {
  tracker_.clear();
  names_.drop_pending();
  if (names_before_) names_ = std::move(*names_before_);
  names_before_.reset();
  running_.clear();
  running_head_ = 0;
  hold_.clear();
  begun_ = failed_ = discarding_ = healing_ = false;
  batch_.retained = batch_.for_healing = false;
  batch_.retried = true;
  batch_.shapes_asked = 0;
  set_state(ClientState::Idle);
  schedule_pump();
}

// What a standby refused is run again: on the primary, or where a recovery conflict is not likely.
void ClientSession::retry_elsewhere(Backend& backend) {
  ++retries_;
  excluded_.set(static_cast<std::size_t>(backend.node()));
  batch_.forced = lb::Reason::RunAgain;
  if (block_on_standby()) hold_block_again();
  batch_.node = retry_on_primary_ ? services_.cluster.nodes().primary : -1;
  if (retry_on_primary_) batch_.primary_only = true;
  if (std::exchange(batch_.aside, false)) { // into the block
    batch_.node = block_node_;
    batch_.primary_only = true;
  }
  take_back_exchange();
}

// The session can go on without BACKEND, though a transaction that is open there has failed then. A
// standby has nothing else of it.
bool ClientSession::nothing_is_lost_with(const Backend& backend) const {
  if (!primary_backend(backend)) return true;
  return !(routing_.may_have_temp || routing_.opaque_state || hold_cursor_ || routing_.listening ||
           session_locks_ || identity_.is_replication());
}

void ClientSession::remove_backend(Backend& backend) {
  const auto it =
      std::find_if(set_.begin(), set_.end(), [&](const auto& b) { return b.get() == &backend; });
  if (it == set_.end()) return;
  std::unique_ptr<Backend> owned = std::move(*it);
  set_.erase(it);
  forget_abandoned(*owned);
  if (active_ == &backend) {
    active_ = nullptr;
    prelude_.reset();
    tracker_.clear();
    names_.drop_pending();
  }
  if (reader_node_ == owned->node()) reader_node_ = -1;
  services_.backends.discard(std::move(owned));
}

void ClientSession::on_backend_lost(Backend& backend, const Error& error) {
  if (state_ == ClientState::Closing) return;
  services_.cluster.suspect(backend.node());
  const bool under_way = &backend == active_ && (!tracker_.idle() || tracker_.unsynced());
  if (primary_backend(backend)) judge_lost_state(under_way || backend.node() == block_node_);
  if (under_way) return lose_exchange(backend, error);
  // the client has it from the server itself
  if (told_fatal_ && &backend == active_) return end(backend.farewell.one_line());
  if (backend.node() == block_node_ && block_can_move()) {
    // Nothing is lost with it: the block is opened anew where its next statement goes, if it has
    // not failed.
    set_held(status_ == 'T' ? HeldBlock::Held : HeldBlock::Aborted);
    return remove_backend(backend);
  }
  if (backend.node() == block_node_ && nothing_is_lost_with(backend) &&
      error.sqlstate != sqlstate::kAdminShutdown) {
    // The client has asked for nothing: it is told when it goes on with its transaction.
    log::print(log::Level::Log, log_context(),
               "a transaction on node {} is lost with its connection: {}", backend.node(),
               error.one_line());
    lost_block_ = make_error(sqlstate::kSerializationFailure,
                             "the transaction was lost with the connection to its server",
                             fmt::format("Node {}: {}.", backend.node(), error.message),
                             "Nothing of it was committed: run it again.");
    state_of_session_.on_ready('E', true);
    state_of_session_.forget_savepoints();
    set_held(HeldBlock::Aborted);
    return remove_backend(backend);
  }
  // A transaction that is open elsewhere is not lost with the primary's connection.
  const bool held_state = backend.node() == block_node_ ||
                          (!nothing_is_lost_with(backend) && !identity_.is_replication());
  if (held_state && error.sqlstate == sqlstate::kAdminShutdown) { // pgweir's own doing
    Error told = error;
    told.severity = Severity::Fatal;
    return fail(std::move(told));
  }
  if (held_state) return fail_without(backend, error);
  remove_backend(backend);
}

// The server says so itself (PostgreSQL 14 and later). Of an older one: whatever is not known to be
// a standby beside a primary.
bool ClientSession::primary_backend(const Backend& backend) const {
  if (const auto standby = backend.parameters.standby()) return !*standby;
  return services_.cluster.nodes().primary < 0 ||
         backend.node() == services_.cluster.nodes().primary;
}

// What cannot be set up again has died with BACKEND.
void ClientSession::fail_without(const Backend& backend, const Error& error) {
  block_node_ = -1; // a transaction alone would not end the session
  const std::string dead = unreplayable();
  fail(make_fatal(
      sqlstate::kAdminShutdown, "the connection to the server was lost",
      fmt::format("Node {}: {}. The session cannot go on: {}.", backend.node(),
                  backend.farewell.message.empty() ? error.message : backend.farewell.message,
                  dead.empty() ? "what it has there cannot be set up again" : dead)));
}

// The server is gone in the middle of an exchange.
void ClientSession::lose_exchange(Backend& backend, const Error& error) {
  services_.cluster.suspect(backend.node());
  const bool standby = !primary_backend(backend);
  if (standby && batch_.retained && !batch_.for_healing &&
      (block_node_ < 0 || block_can_move() || batch_.aside) && server_left_ == 0) {
    const bool again = !begun_ && retries_ < kMaxRetries;
    remove_backend(backend);
    server_left_ = 0;
    if (again) {
      retry_on_primary_ = false;
      excluded_.set(static_cast<std::size_t>(backend.node()));
      return retry_elsewhere(backend);
    }
    return answer_lost_read(backend, error);
  }
  if (server_left_ > 0)
    return fail(
        make_fatal(sqlstate::kConnectionFailure,
                   fmt::format("node {} was lost in the middle of a message", backend.node())));
  if (batch_.retained && !begun_ && is_balanced_read() && nothing_is_lost_with(backend) &&
      error.sqlstate == sqlstate::kConnectionFailure && retries_ == 0) {
    remove_backend(backend);
    retry_on_primary_ = false;
    return retry_elsewhere(backend);
  }
  // the client has it from the server itself
  if (told_fatal_) return end(backend.farewell.one_line());
  if (nothing_is_lost_with(backend) && error.sqlstate != sqlstate::kAdminShutdown)
    return answer_lost_exchanges(backend, error);
  if (error.sqlstate == sqlstate::kAdminShutdown) { // pgweir's own doing
    Error told = error;
    told.severity = Severity::Fatal;
    return fail(std::move(told));
  }
  if (!standby && !unreplayable().empty()) return fail_without(backend, error);
  fail(make_fatal(sqlstate::kConnectionFailure, error.message,
                  fmt::format("The connection to node {} was lost in the middle of an exchange.",
                              backend.node())));
}

// What the client waits for, in order.
std::vector<LostExchange> ClientSession::lost_exchanges() {
  using Did = LostExchange::Did;
  const std::vector<Sent> outstanding = tracker_.outstanding();
  const auto executing =
      static_cast<std::size_t>(std::count_if(outstanding.begin(), outstanding.end(), executes));
  std::vector<LostExchange> all(1);
  std::size_t next = running_head_;
  const auto runs = [&] {
    const FactsPtr& facts = running_[next++].facts;
    if (facts != nullptr && services_.resolver.resolve(facts, context_).plain) return;
    add_what_was_done(facts != nullptr ? &facts->facts : nullptr, all.back().did);
  };
  // What was answered of the first one is done only with its end. Its block may have ended there,
  // too, or nobody saw it begin.
  const bool query = !outstanding.empty() && (outstanding.front() == Sent::Query ||
                                              outstanding.front() == Sent::FunctionCall);
  if (completed_any_ && !query)
    all.back().did.push_back(status_ != 'I' && state_of_session_.block().empty() ? Did::Anything
                                                                                 : Did::Write);
  // With the server's last word all of its exchange counts as answered; but the client has not
  // heard that word.
  while (running_.size() - next > executing) runs();
  for (const Sent what : outstanding) {
    if (executes(what) && next < running_.size()) runs();
    if (what != Sent::Sync) all.back().unanswered.push_back(what);
    if (what != Sent::Sync) all.back().asks = true;
    if (what != Sent::Sync && what != Sent::Query && what != Sent::FunctionCall) continue;
    all.emplace_back().asks = false;
  }
  all.back().ended = false; // behind the last Sync there may be more, or nothing
  if (!tracker_.unsynced() && !tracker_.skipping()) all.pop_back();
  if (!all.empty()) all.front().asks = !failed_; // else it has its error
  return all;
}

// The session goes on without its server. Nothing that may write is ever run twice: the client
// decides.
void ClientSession::answer_lost_exchanges(Backend& backend, const Error& error) {
  const std::vector<LostExchange> exchanges = lost_exchanges();
  if (exchanges.empty()) return remove_backend(backend);
  // A BEGIN that was answered as a part of its batch has opened a block of which the client was not
  // told.
  const char before = status_ == 'I' && !state_of_session_.block().empty() ? 'T' : status_;
  const LostAnswers lost = answer_lost(exchanges, before);
  if (holds_lost_begin(exchanges, before))
    return remove_backend(backend), hold_lost_begin(exchanges.front().unanswered);
  const bool waits = !tracker_.idle() || tracker_.skipping();
  const std::string said =
      backend.farewell.message.empty() ? error.message : backend.farewell.message;
  log::print(log::Level::Log, log_context(), "node {} was lost in the middle of an exchange: {}",
             backend.node(), said);
  if (exchanges.size() == 1 && exchanges.front().ended &&
      lost.answers.front().sqlstate == sqlstate::kStatementCompletionUnknown && status_ != 'I' &&
      await_outcome(backend.node(),
                    lost_error(sqlstate::kStatementCompletionUnknown, backend.node(), said))) {
    remove_backend(backend);
    return ask_outcome();
  }
  std::string out;
  for (std::size_t i = 0; i < exchanges.size(); ++i) {
    const auto& [sqlstate, rolls_back, status] = lost.answers[i];
    // which is what the client wanted
    if (rolls_back) encode_done(out, exchanges[i].unanswered, "ROLLBACK");
    Error told = lost_error(sqlstate, backend.node(), said);
    skips_input_ = !exchanges[i].ended;
    if (skips_input_ && !waits && !sqlstate.empty()) {
      owed_error_ = std::move(told);
    } else if (!sqlstate.empty()) {
      wire::encode_error(out, told);
    }
    if (exchanges[i].ended) wire::encode_ready_for_query(out, status);
  }
  remove_backend(backend);
  if (!lost.same_block) state_of_session_.on_ready('I', true);
  end_lost_exchanges(lost.answers.back().status, lost.same_block, true, out);
}

// A BEGIN alone has done nothing: the block can be opened wherever its next statement goes. Drivers
// take one that fails for no transaction.
bool ClientSession::holds_lost_begin(const std::vector<LostExchange>& exchanges,
                                     char before) const {
  if (exchanges.size() != 1 || !exchanges.front().ended || before != 'I' ||
      pool_mode_ == PoolMode::Statement || failed_)
    return false;
  if (exchanges.front().did != std::vector{LostExchange::Did::Begin} ||
      running_.size() != running_head_ + 1 || identity_.is_replication())
    return false;
  const std::vector<Sent>& asked = exchanges.front().unanswered;
  // a statement that is still to be known
  if (asked.empty() || std::find(asked.begin(), asked.end(), Sent::Parse) != asked.end())
    return false;
  const auto& statements = running_[running_head_].facts->facts.statements;
  return statements.size() == 1 && !statements.front().opaque_effects &&
         statements.front().sets.empty();
}

void ClientSession::hold_lost_begin(const std::vector<Sent>& asked) {
  const FactsPtr facts = running_[running_head_].facts;
  const parser::Statement& begin = facts->facts.statements.front();
  const std::string_view tag = begin.identifier.empty() ? "BEGIN" : "START TRANSACTION";
  std::string out;
  encode_done(out, asked, tag);
  wire::encode_ready_for_query(out, 'T');
  forget_exchanges();
  state_of_session_.on_completed(begin, tag);
  state_of_session_.on_ready(status_ = 'T', false);
  set_held(HeldBlock::Held);
  refresh_routing();
  stream_.write(out);
  query_ends();
  set_state(ClientState::Idle);
  finish_retained();
  batch_.clear();
  schedule_pump();
}

// What was under way is over without its server, and ANSWER tells the client. SAME_BLOCK: the
// transaction is still the one that was open before. FAILED: nothing of it was done, as far as
// anybody knows.
void ClientSession::end_lost_exchanges(char status, bool same_block, bool failed,
                                       std::string_view answer) {
  status_ = status;
  if (!same_block && status_ == 'E') state_of_session_.begin_refused();
  state_of_session_.on_ready(status_, failed);
  state_of_session_.forget_savepoints();
  forget_exchanges();
  set_held(status_ == 'E' ? HeldBlock::Aborted : HeldBlock::None);
  if (status_ == 'I') forget_written();
  refresh_routing();
  stream_.write(answer);
  query_ends();
  set_state(ClientState::Idle);
  finish_retained();
  batch_.clear(); // what was being collected is looked at anew
  schedule_pump();
}

// Nothing is under way any more, and what was will not be answered.
void ClientSession::forget_exchanges() {
  if (stream_left_ > 0) stream_drop_ = true;
  long_text_.reset();
  long_statement_.reset();
  block_node_ = -1;
  routing_.block_on_standby = routing_.open_cursor = false;
  portals_.clear();
  running_.clear();
  running_head_ = 0;
  hold_.clear();
  instead_.clear();
  unverified_now_.clear();
  names_before_.reset();
  excluded_.reset();
  opening_left_ = 0;
  retries_ = 0;
  begun_ = failed_ = discarding_ = healing_ = completed_any_ = begins_behind_injected_ =
      startup_in_doubt_ = names_under_way_ = false;
  lost_block_ = Error{};
  if (std::exchange(catalog_changed_, false)) services_.resolver.catalog_changed();
}

// After an error in the middle of a batch the rest of it is thrown away, as a server does: up to
// the client's Sync.
std::size_t ClientSession::skip_to_sync(Bytes bytes) {
  const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromClient, bytes);
  if (header.status == wire::FrameStatus::NeedMore) return 0;
  if (header.status == wire::FrameStatus::Violation || !header.known)
    return invalid_frame(header), 0;
  std::string out;
  if (const Error owed = std::exchange(owed_error_, Error{}); !owed.message.empty())
    wire::encode_error(out, owed);
  if (header.tag == 'X') return end("the client said goodbye"), 0;
  if (header.tag == 'S') {
    skips_input_ = false;
    wire::encode_ready_for_query(out, status_);
  }
  stream_.write(out);
  const std::size_t here = std::min(header.total(), bytes.size());
  stream_left_ = header.total() - here;
  stream_drop_ = true;
  return here;
}

// Rows have been sent: the answer cannot be taken back, but nothing was changed either. A block
// that it was in has failed.
void ClientSession::answer_lost_read(const Backend& backend, const Error& error) {
  log::print(log::Level::Log, log_context(), "node {} was lost while it answered a read: {}",
             backend.node(), error.one_line());
  std::string out;
  if (!failed_) { // else the client has its error
    wire::encode_error(out, make_error(sqlstate::kSerializationFailure,
                                       "the server was lost while it answered a read",
                                       fmt::format("Node {}: {}.", backend.node(), error.message),
                                       "Run the statement again."));
  }
  hold_.clear();
  if (batch_.aside) {
    stream_.write(out);
    running_.clear();
    running_head_ = 0;
    return fail_block();
  }
  // Its own BEGIN counts, of which no ReadyForQuery has told yet.
  if (status_ != 'I' || !state_of_session_.block().empty() || batch_.leaves_block_open()) {
    status_ = 'E';
    state_of_session_.begin_refused();
    set_held(HeldBlock::Aborted);
  }
  state_of_session_.on_ready(status_, true);
  wire::encode_ready_for_query(out, status_);
  stream_.write(out);
  forget_exchanges();
  refresh_routing();
  query_ends();
  set_state(ClientState::Idle);
  finish_retained();
  schedule_pump();
}

} // namespace weir::child

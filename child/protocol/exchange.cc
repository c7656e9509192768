#include "child/protocol/exchange.h"

namespace weir::child {
namespace {

// What a text that could not be looked at turned out to be, by its tag.
const parser::Statement& discard_all() {
  static const parser::Statement statement = [] {
    parser::Statement all;
    all.kind = parser::StatementKind::Discard;
    all.all = true;
    return all;
  }();
  return statement;
}

// Identifies the statement when the message fails.
std::uint64_t error_label(const BatchItem& item) {
  switch (item.naming) {
  case Naming::Shared: return item.shared_number();
  case Naming::Foreign: return kForeignStatement;
  default: return 0;
  }
}

} // namespace

bool Exchange::Completion::is_last() const {
  parser::StatementCursor rest = running.front().next;
  return running.size() == 1 && rest.next(running.front().facts->facts) == nullptr;
}

bool Exchange::begins_transaction() const {
  return std::ranges::any_of(running_, [](const Running& one) {
    return one.facts != nullptr && std::ranges::any_of(one.facts->facts.statements, is_begin);
  });
}

bool Exchange::may_change_settings() const {
  using enum parser::StatementKind;
  const auto changes = [](const parser::Statement& one) {
    return !one.sets.empty() || is_one_of(one.kind, Discard, Rollback, RollbackTo);
  };
  for (examined_ = std::max(examined_, head_); examined_ < running_.size(); ++examined_) {
    const FactsPtr& facts = running_[examined_].facts;
    if (facts == nullptr || std::ranges::any_of(facts->facts.statements, changes)) return true;
  }
  return false;
}

void Exchange::start(const Batch& batch) {
  if (idle() && !tracker_.skipping()) {
    now_.reply_begun = false;
    now_.failure = Failure::None;
  }
  now_.flushed = false;
  now_.client_flushed = batch.end == Batch::End::Flush;
  // A pipeline may never become idle.
  if (head_ > 256 && head_ * 2 > running_.size()) {
    running_.erase(running_.begin(), running_.begin() + static_cast<std::ptrdiff_t>(head_));
    head_ = examined_ = 0;
  }
}

void Exchange::note_shape(const BatchItem& item) {
  const bool is_simple = is_one_of(item.what, Sent::Query, Sent::FunctionCall);
  now_.pipelined |= tracker_.exchanges() > 0 || (is_simple && now_.has_extended);
  now_.has_extended |= !is_simple;
  now_.has_portal |= is_one_of(item.what, Sent::Bind, Sent::Execute);
  now_.awaits_named |= item.parses_named();
  if (item.what != Sent::Execute) return;
  const parser::Statement* only = only_statement(item.text_facts());
  now_.pipelined |= now_.has_statement;
  now_.has_statement |= only == nullptr || !is_begin(*only);
}

void Exchange::sent(const BatchItem& item, bool added_sync) {
  note_shape(item);
  if (added_sync && item.what == Sent::Query) {
    tracker_.sent_query_and_sync();
  } else if (item.naming == Naming::AlreadyThere) {
    tracker_.sent_close_for_parse();
  } else {
    tracker_.sent(item.what, false, error_label(item));
  }
  if (!tracker_.skipping() && (item.executes() || item.what == Sent::FunctionCall))
    running_.push_back(
        {item.text_facts(), {}, item.what != Sent::Execute, item.size > Batch::kLimit});
}

// There is no entry if the server skips the message after an error.
void Exchange::set_oversize_facts(const FactsPtr& facts) {
  if (!tracker_.skipping() && !running_.empty() && running_.back().oversize)
    running_.back().facts = facts;
}

Progress Exchange::feed(char tag) {
  const Progress progress = tracker_.feed(tag);
  if (opening() && progress.hidden && progress.event == Progress::Event::StatementDone)
    --now_.opening;
  using enum Progress::Event;
  if (now_.awaits_named && !progress.hidden && is_one_of(progress.event, Parsed, ParsedAlready))
    now_.awaits_named = false;
  return progress;
}

Exchange::Completion Exchange::complete(std::string_view tag) {
  now_.completed_any = true;
  if (head_ == running_.size()) return {};
  Completion done{nullptr, true, running()};
  Running& message = running_[head_];
  if (!message.query) ++head_;
  if (message.facts == nullptr) return done;
  done.statement = message.next.next(message.facts->facts);
  const parser::Statement* only = only_statement(message.facts);
  done.unparsed = only != nullptr && only->kind == parser::StatementKind::Unknown;
  if (done.unparsed) done.statement = tag == "DISCARD ALL" ? &discard_all() : only;
  using enum parser::StatementKind;
  now_.ended_transaction =
      !done.unparsed &&
      (now_.ended_transaction ||
       (done.statement != nullptr && is_one_of(done.statement->kind, Commit, Rollback)));
  return done;
}

bool Exchange::lacks_only_ready() const {
  if (failed() || is_pipeline() || !completed_any() || !reply_begun()) return false;
  const std::vector<Sent> messages = tracker_.outstanding();
  if (messages != std::vector{Sent::Query}) return messages == std::vector{Sent::Sync};
  if (running().size() != 1 || running().front().facts == nullptr) return false;
  // A text that was not parsed may have further statements.
  const parser::Statement* only = only_statement(running().front().facts);
  if (only != nullptr && only->kind == parser::StatementKind::Unknown) return false;
  return Completion{.running = running()}.is_last();
}

void Exchange::fail(Failure failure, bool injected) {
  now_.failure = failure;
  now_.completed_any |= failure == Failure::DuringExecution;
  if (injected && now_.guards_begin && !opening()) now_.opening = 1;
}

void Exchange::finish() {
  ++number_;
  if (idle()) {
    running_.clear();
    head_ = examined_ = 0;
    now_ = {};
    return;
  }
  now_.opening = 0;
  now_.ended_transaction = false;
  now_.failure = Failure::None;
  if (tracker_.exchanges() == 0) now_.completed_any = now_.guards_begin = false;
  // Skips the finished Query, or the messages that the server ignored after an error.
  if (running_.size() > tracker_.executing_count())
    head_ = running_.size() - tracker_.executing_count();
}

} // namespace weir::child

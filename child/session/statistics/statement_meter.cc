#include "child/session/statistics/statement_meter.h"

#include <algorithm>
#include <utility>

#include "child/protocol/statement_identity.h"
#include "child/read/read_shape.h"
#include "child/session/statistics/statement_log.h"

namespace weir::child {
namespace {

using MeteredServer = shmem::StatementCall::Server;

std::uint64_t microseconds_between(Monotonic from, Monotonic to) {
  const auto time = std::chrono::duration_cast<std::chrono::microseconds>(to - from).count();
  return time > 0 ? static_cast<std::uint64_t>(time) : 0;
}

lb::Reason first_reason(const Attempt& attempt, lb::Reason reported) {
  const lb::Reason cause = attempt.move_cause().value_or(reported);
  return reported == lb::Reason::InTransaction && cause != lb::Reason::BlockMoves ? cause
                                                                                  : reported;
}

} // namespace

void StatementMeter::on_sent(const Backend& backend, const Batch& batch) {
  if (client_.identity.is_replication()) return; // START_REPLICATION runs for days
  node_ = backend.node();
  server_ = client_.is_primary(backend) ? MeteredServer::Primary : MeteredServer::Standby;
  const lb::Reason reported = actual_reason(client_, core_.attempt, node_);
  const std::size_t first = calls_.size();
  std::size_t working = 0;
  for (const BatchItem& item : batch.items) {
    if (!is_call(item)) continue;
    Call& call = calls_.emplace_back();
    call.facts = metered_facts(item);
    call.sent_at = client_.now();
    call.wait = microseconds_between(arrived_at_, call.sent_at);
    call.is_query = item.what != Sent::Execute;
    call.does_work = does_work(call.facts);
    call.reason = reported;
    // That advice applies on standbys too.
    if (client_.services.resolver.has_seen_folding() && item.text_facts() != nullptr)
      call.obstacle = core_.parsing.resolve(item.text_facts()).obstacle;
    working += call.does_work ? 1 : 0;
  }
  prepared_ = {};
  if (calls_.size() == first) {
    const auto parse = std::ranges::find_if(batch.items, &BatchItem::parses);
    if (parse != batch.items.end())
      prepared_ = {.facts = metered_facts(*parse), .sent_at = client_.now(), .reason = reported};
    return;
  }
  const config::Config& config = client_.config();
  const bool is_shown = config.track_statements || config.log_min_duration_statement >= 0;
  if (server_ != MeteredServer::Primary || !is_shown) return;
  reasons_.on_batch(core_.attempt.target(), first_reason(core_.attempt, reported), working > 1);
  auto call = calls_.begin() + static_cast<std::ptrdiff_t>(first);
  for (const BatchItem& item : batch.items) {
    if (is_call(item)) explain_primary(*call++, item.text_facts());
  }
}

void StatementMeter::on_pipelined(Monotonic started_at) {
  Call& call = calls_.back();
  call.pipelined = true;
  call.sent_at = started_at;
  call.wait = microseconds_between(arrived_at_, started_at);
}

void StatementMeter::on_own_query(const Backend& backend, Monotonic sent_at) {
  (client_.is_primary(backend) ? own_primary_time_ : own_standby_time_) +=
      microseconds_between(sent_at, client_.now());
}

void StatementMeter::explain_primary(Call& call, const FactsPtr& facts) {
  if (facts == nullptr || facts == client_.services.resolver.unclassified()) {
    call.reason = reasons_.of_statement(std::nullopt);
    return;
  }
  const Resolution& text = core_.parsing.resolve(facts);
  if (client_.shares_connections() && may_pin(text)) recorder_.add_suspect(facts);
  const bool lacks_standby = !text.own_reason && !client_.has_other_nodes();
  call.reason = lacks_standby ? lb::Reason::NoReader : reasons_.of_statement(text.own_reason);
  call.obstacle = text.obstacle;
}

// A lookup that has finished meanwhile may show that the statement needs the primary in any case.
void StatementMeter::complete_reason(Call& call) const {
  if (call.reason != lb::Reason::CatalogPending || call.facts == nullptr) return;
  const Resolution& text = core_.parsing.resolve(call.facts);
  call.reason = text.own_reason.value_or(call.reason);
  call.obstacle = text.obstacle;
}

void StatementMeter::on_scanned(const FactsPtr& facts) {
  if (running_ == calls_.size() || core_.exchange.replies().skipping()) return;
  calls_.back().facts = facts;
  const parser::Statement* only = only_statement(facts);
  using enum parser::StatementKind;
  if (only != nullptr && is_one_of(only->kind, Insert, Update, Delete, Merge))
    calls_.back().reason = lb::Reason::Write;
}

void StatementMeter::take_reply(Call& call, std::uint64_t rows, State state) {
  call.rows += std::max(rows, std::exchange(rows_, 0));
  call.bytes += std::exchange(bytes_, 0);
  call.state = state;
}

void StatementMeter::on_completed(std::string_view command_tag) {
  constexpr std::size_t kMaxUnsettled = 256; // a pipeline may never send a Sync
  if (running_ == calls_.size()) return;
  Call& call = calls_[running_];
  take_reply(call, rows_in_tag(command_tag), State::Completed);
  if (call.is_query) return;
  if (++running_ - head_ >= kMaxUnsettled) settle(running_);
}

void StatementMeter::on_error(Sent cause) {
  // The commit at a Sync can fail after the last statement has completed.
  if (cause == Sent::Sync) {
    if (running_ > head_) calls_[running_ - 1].state = State::Failed;
    return;
  }
  if (running_ == calls_.size() && prepared_.facts != nullptr)
    calls_.push_back(std::exchange(prepared_, {}));
  // Otherwise the exchange only prepares, and the next call belongs to a later one.
  const bool ends_call = is_one_of(cause, Sent::Query, Sent::FunctionCall) ||
                         calls_.size() - running_ > core_.exchange.replies().executing_count();
  if (ends_call && running_ < calls_.size()) take_reply(calls_[running_], 0, State::Failed);
}

shmem::StatementCall StatementMeter::measured(const Call& call, std::uint64_t time) const {
  return {.server = server_,
          .reason = static_cast<std::uint8_t>(call.reason),
          .failed = call.state == State::Failed,
          .pipelined = call.pipelined,
          .time = time,
          .wait = call.wait,
          .rows = call.rows,
          .bytes = call.bytes};
}

void StatementMeter::on_answered() {
  const std::size_t outstanding = core_.exchange.replies().executing_count();
  if (calls_.size() - head_ > outstanding) settle(calls_.size() - outstanding);
}

void StatementMeter::settle(std::size_t end) {
  std::span<Call> calls = std::span(calls_).subspan(head_, end - head_);
  // After an error, the server has skipped the rest.
  while (!calls.empty() && calls.back().state == State::Sent) calls = calls.first(calls.size() - 1);
  if (!calls.empty()) {
    const Monotonic start = std::max(calls.front().sent_at, settled_at_);
    settled_at_ = client_.now();
    const std::uint64_t time = microseconds_between(start, settled_at_);
    calls.back().bytes += std::exchange(bytes_, 0); // ReadyForQuery
    client_.services.rows.counts(node_).add_query(time);
    for (Call& call : calls) complete_reason(call);
    if (recorder_.is_slow(time + calls.front().wait)) log_slow(calls, time);
    if (std::ranges::none_of(calls, &Call::does_work)) calls.back().does_work = true;
    const auto shares = static_cast<std::uint64_t>(std::ranges::count_if(calls, &Call::does_work));
    for (Call& call : calls) {
      call.wait = call.does_work ? call.wait / shares : 0;
      shmem::StatementCall whole = measured(call, call.does_work ? time / shares : 0);
      whole.own_primary_time = std::exchange(own_primary_time_, 0);
      whole.own_standby_time = std::exchange(own_standby_time_, 0);
      recorder_.record(call.facts, whole, call.obstacle.get());
    }
  }
  head_ = end;
  running_ = std::max(running_, end);
  drop_settled();
}

void StatementMeter::drop_settled() {
  if (head_ == calls_.size()) return clear();
  if (head_ * 2 < calls_.size()) return; // keeps a long pipeline linear
  calls_.erase(calls_.begin(), calls_.begin() + static_cast<std::ptrdiff_t>(head_));
  running_ -= std::exchange(head_, 0);
}

void StatementMeter::log_slow(std::span<const Call> calls, std::uint64_t time) const {
  const auto working = std::ranges::find_if(calls, &Call::does_work);
  const Call& first = working != calls.end() ? *working : calls.front();
  shmem::StatementCall whole = measured(first, time);
  whole.failed = calls.back().state == State::Failed;
  recorder_.log_slow(first.facts, whole, node_,
                     static_cast<std::size_t>(std::ranges::count_if(calls, &Call::does_work)));
}

void StatementMeter::clear() {
  calls_.clear();
  head_ = running_ = 0;
  rows_ = bytes_ = 0;
}

void StatementMeter::on_lost() {
  if (running_ < calls_.size()) take_reply(calls_[running_], 0, State::Failed);
  if (head_ < calls_.size()) settle(calls_.size());
}

void StatementMeter::on_refused(const Batch& batch) {
  const auto is_refused = [](const BatchItem& item) {
    return metered_facts(item) != nullptr && does_work(metered_facts(item));
  };
  const auto item = std::ranges::find_if(batch.items, is_refused);
  if (item == batch.items.end() || head_ < calls_.size()) return;
  const shmem::StatementCall call{.failed = true,
                                  .wait = microseconds_between(arrived_at_, client_.now())};
  if (recorder_.is_slow(call.wait)) recorder_.log_slow(metered_facts(*item), call, -1, 1);
  recorder_.record(metered_facts(*item), call);
}

} // namespace weir::child

#include "child/session/tracking/sequence_tracker.h"

#include "child/routing/sequence_readers.h"

namespace weir::child {
namespace {

bool inserts_rows(const parser::Statement& statement) {
  return statement.kind == parser::StatementKind::Insert && !statement.written_relations.empty();
}

bool names_nextval(const parser::Statement& statement) {
  return statement.kind == parser::StatementKind::Select &&
         std::ranges::count(statement.functions, "nextval", &parser::Name::name) > 0;
}

std::uint64_t table_bit(std::uint64_t table) {
  return std::uint64_t{1} << (table % 64);
}

} // namespace

lb::SequenceUse SequenceTracker::use(const Batch& batch, const RoutePlan& plan) {
  const bool unknown = batch.calls_unknown() || batch.end == Batch::End::Oversize;
  // Nothing can be discarded in the middle of a batch, so an incomplete one counts as reading.
  lb::SequenceUse sum{.draws = unknown, .asks = unknown || !batch.complete(), .certain = unknown};
  const auto add = [&](const lb::SequenceUse& one) {
    sum = {sum.draws || one.draws, sum.asks || one.asks, sum.named || one.named,
           sum.certain || one.certain};
  };
  for (const RoutePlan::Entry& entry : plan.entries) {
    add(entry.executed != nullptr ? entry.text->sequences_told : entry.text->sequences);
    if (entry.executed != nullptr) add(entry.executed->sequences);
  }
  return sum;
}

SequenceTracker::Expectation SequenceTracker::expectation(const RoutePlan& plan) const {
  const parser::Statement* caller = nullptr;
  plan.any_statement([&](const parser::Statement& statement) {
    if (inserts_rows(statement) || names_nextval(statement)) caller = &statement;
    return caller != nullptr;
  });
  if (caller == nullptr) return {};
  const std::hash<std::string> hash;
  const bool inserts = inserts_rows(*caller);
  const std::uint64_t table =
      hash(client_.catalog()) + (inserts ? hash(caller->written_relations.front().name) : 0);
  // A table's other writers, such as the workers of a queue, must not pay for those that do ask.
  const bool will_not_ask = caller->returning || (unread_tables_ & table_bit(table)) != 0;
  if (will_not_ask && !reads_values_) return {table, Milliseconds(0)};
  return {table, client_.services.sequence_readers.hold_time(table, inserts && !caller->returning)};
}

void SequenceTracker::update_hold(const Backend* primary) {
  if (primary == nullptr || !has_own_values(*primary)) {
    hold_ = {}; // the statement did not call nextval() after all
  } else if (hold_until_ == Monotonic{}) {
    hold_until_ = client_.now() + hold_;
  } else if (client_.now() >= hold_until_) {
    end_hold();
  }
}

void SequenceTracker::end_hold() {
  if (!awaits_read()) return;
  client_.services.sequence_readers.on_miss(table_);
  unread_tables_ |= table_bit(table_);
  hold_ = {};
}

// Until some client calls currval() or lastval(), an autocommit statement leaves others' values.
bool SequenceTracker::needs_own_values(const Batch& batch, const RoutePlan& plan) const {
  const lb::SequenceUse used = use(batch, plan);
  if (used.asks || !used.draws) return used.asks;
  const bool is_in_transaction = !transaction_.idle() || batch.leaves_block_open();
  const bool will_be_held = expectation(plan).hold.count() > 0;
  return is_in_transaction || will_be_held || client_.shared_status().currval_called;
}

void SequenceTracker::on_sent(Backend& backend, const Batch& batch, const RoutePlan& plan,
                              bool lookups) {
  if (!client_.shares_connections()) return;
  const lb::SequenceUse used = use(batch, plan);
  reads_values_ |= used.named;
  if (used.named) client_.shared_status().currval_called = true;
  // Within one transaction no hold is needed.
  const bool across_transactions = transaction_.idle() || hold_until_ != Monotonic{};
  if (used.named && table_ != 0 && across_transactions)
    client_.services.sequence_readers.on_read(table_);
  if (used.named) hold_ = {};
  if (!used.draws || (!used.certain && !lookups && !confirmed_)) return;
  if (used.certain) tentative_.reset();
  if (!used.certain && lookups && !tentative_) {
    tentative_ = backend.drawn_by;
    connection_at_start_ = connection_;
  }
  const bool has_older_values = backend.drawn_by == client_.number && !has_own_values(backend);
  if (has_older_values) backend.drawn_by = Backend::kSeveral;
  connection_ = backend.serial;
  gave_way_ = false;
  // More rows for the same table do not extend the hold, or a busy client would never release.
  const Expectation expected = expectation(plan);
  if (!used.named && expected.table != 0 && (!awaits_read() || expected.table != table_)) {
    table_ = expected.table;
    hold_ = expected.hold;
    hold_until_ = {};
  }
  backend.drawn_by = backend.drawn_by == 0 || backend.drawn_by == client_.number
                         ? client_.number
                         : Backend::kSeveral;
}

void SequenceTracker::on_rejected(Backend& backend, bool lookups) {
  if (lookups) {
    tentative_ = at_start_;
  } else if (!confirmed_) {
    backend.drawn_by = at_start_;
    connection_ = connection_at_start_;
    tentative_.reset();
  }
}

void SequenceTracker::on_lookups_done(Backend* primary) {
  if (tentative_ && !confirmed_ && primary != nullptr && primary->drawn_by != 0) {
    primary->drawn_by = *tentative_;
    connection_ = connection_at_start_;
  }
  tentative_.reset();
}

} // namespace weir::child

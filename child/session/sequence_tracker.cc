#include "child/session/sequence_tracker.h"

#include "child/routing/sequence_readers.h"
#include "common/shmem/mapping.h"

namespace weir::child {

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
  const std::hash<std::string> hash;
  std::uint64_t table = hash(client_.catalog());
  bool likely = false;
  plan.any_statement([&](const parser::Statement& statement) {
    if (statement.kind != parser::StatementKind::Insert || statement.written_relations.empty())
      return false;
    table += hash(statement.written_relations.front().name);
    likely = !statement.returning;
    return true;
  });
  return {table, client_.services.sequence_readers.hold_time(table, likely)};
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
  if (awaits_read()) client_.services.sequence_readers.on_miss(table_);
  hold_ = {};
}

// Until some client calls currval() or lastval(), an autocommit statement leaves others' values.
bool SequenceTracker::needs_own_values(const Batch& batch, const RoutePlan& plan) const {
  const lb::SequenceUse used = use(batch, plan);
  return used.asks ||
         (used.draws && (!transaction_.idle() || batch.leaves_block_open() ||
                         expectation(plan).hold.count() > 0 ||
                         client_.services.runtime.context().mapping->status().currval_called));
}

void SequenceTracker::on_sent(Backend& backend, const Batch& batch, const RoutePlan& plan,
                              bool lookups) {
  if (!client_.shares_connections()) return;
  const lb::SequenceUse used = use(batch, plan);
  reads_values_ |= used.named;
  if (used.named) client_.services.runtime.context().mapping->status().currval_called = true;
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
  const bool inserts = plan.any_statement(
      [](const parser::Statement& one) { return one.kind == parser::StatementKind::Insert; });
  if (!used.named && (inserts || used.certain) && (!awaits_read() || expected.table != table_)) {
    end_hold();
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

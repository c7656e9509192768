#include "child/session/sequence_tracker.h"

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

// Until some client calls currval() or lastval(), an autocommit statement leaves others' values.
bool SequenceTracker::needs_own_values(const Batch& batch, const RoutePlan& plan) const {
  const lb::SequenceUse used = use(batch, plan);
  return used.asks ||
         (used.draws && (!transaction_.idle() || batch.leaves_block_open() ||
                         client_.services.runtime.context().mapping->status().currval_called));
}

void SequenceTracker::on_sent(Backend& backend, const Batch& batch, const RoutePlan& plan,
                              bool lookups) {
  if (!client_.shares_connections()) return;
  const lb::SequenceUse used = use(batch, plan);
  reads_values_ |= used.named;
  if (used.named) client_.services.runtime.context().mapping->status().currval_called = true;
  if (!used.draws || (!used.certain && !lookups && !confirmed_)) return;
  if (used.certain) tentative_.reset();
  if (!used.certain && lookups && !tentative_) tentative_ = backend.drawn_by;
  backend.drawn_by = backend.drawn_by == 0 || backend.drawn_by == client_.number
                         ? client_.number
                         : Backend::kSeveral;
}

void SequenceTracker::on_rejected(Backend& backend, bool lookups) {
  if (lookups) {
    tentative_ = at_start_;
  } else if (!confirmed_) {
    backend.drawn_by = at_start_;
    tentative_.reset();
  }
}

void SequenceTracker::on_lookups_done(Backend* primary) {
  if (tentative_ && !confirmed_ && primary != nullptr && primary->drawn_by != 0)
    primary->drawn_by = *tentative_;
  tentative_.reset();
}

} // namespace weir::child

// The rules of transaction_routing = split (rule 51): when a transaction needs its anchor, when its
// reads may leave the primary, and when it must fail because it has read without an anchor. The
// state is in SplitState.
#pragma once

#include "child/routing/route_plan.h"
#include "child/session/core/session_core.h"
#include "child/session/tracking/write_tracker.h"

namespace weir::child {

class SplitRules {
public:
  SplitRules(SessionCore& core, const WriteTracker& writes)
      : core_(core), client_(core.client), writes_(writes), split_(core.transaction.split()) {}

  bool is_on() const {
    return client_.transaction_routing() == config::TransactionRouting::Split &&
           client_.servers->replicates() && !client_.standby_only;
  }
  // The batch may not use a standby before its transaction is open on the primary. False once
  // there has been no primary for transaction_outage_timeout.
  bool needs_anchor(const Batch& batch) const;
  // The same, or before the primary has locked the relations that it reads.
  bool needs_primary_first(const Batch& batch, const RoutePlan& plan) const {
    return needs_anchor(batch) || lacks_locks(batch, plan);
  }
  // The transaction may write and has no anchor yet, so now() would follow a cached read.
  bool is_unopened() const;
  // Why a batch with this target must use the primary after all.
  std::optional<lb::Reason> objection(const Batch& batch, const RoutePlan& plan,
                                      const lb::Target& target) const;
  // The transaction is on the primary, but has done nothing there that a standby would miss.
  bool allows_reads_aside() const;
  // The error that ends the session instead of the batch.
  std::optional<Error> conflict(const Batch& batch, const RoutePlan& plan) const;

  void on_routed(const Batch& batch, const lb::Target& target);
  void on_sent(const Backend& backend, const Batch& batch, const RoutePlan& plan);

private:
  // The batch continues a transaction, or begins one that outlasts it.
  bool is_in_transaction(const Batch& batch) const {
    return !core_.transaction.idle() || batch.leaves_block_open();
  }
  bool has_read_only_mode() const {
    return core_.state.block_modes().read_only == parser::Tristate::Yes;
  }
  bool applies(const Batch& batch, const lb::Target& target) const;
  bool holds_locks(const Batch& batch, const lb::Target& target) const;
  bool lacks_locks(const Batch& batch, const RoutePlan& plan) const;
  bool expects_primary() const;
  std::optional<std::int64_t> outage_began_at_ms() const;

  SessionCore& core_;
  const ClientContext& client_;
  const WriteTracker& writes_;
  SplitState& split_;
};

} // namespace weir::child

// With route = standby, a batch's statements do not affect its node, but only what that node must
// have replayed.
#pragma once

#include "child/session/routing/causal_reads.h"

namespace weir::child {

// Sets the attempt's target and what it must see. `modes`: of the open transaction, if any.
void plan_on_standby(SessionCore& core, const CausalReads& causal, const Batch& batch,
                     const RoutePlan& plan, const parser::TransactionModes& modes);
// Call for each batch that is sent.
void note_progress(Transaction& transaction, const Batch& batch);
// The batch would take the snapshot of a REPEATABLE READ transaction, on a connection that may lack
// a commit. No query can check that without taking the snapshot itself.
bool takes_unchecked_snapshot(const SessionCore& core, const CausalReads& causal);

} // namespace weir::child

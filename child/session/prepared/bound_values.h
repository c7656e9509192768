// Reads the values that a Bind gives to set_config($1, $2, ...), so that it is tracked like SET.
#pragma once

#include "child/protocol/batch.h"
#include "child/routing/resolver.h"

namespace weir::child {

// The facts of a message whose statement has bound_sets. `bind` is the batch's latest Bind of its
// portal, or null. Returns null if the values are not known.
FactsPtr facts_with_values(Resolver& resolver, const Batch& batch, const BatchItem& item,
                           const BatchItem* bind);

} // namespace weir::child

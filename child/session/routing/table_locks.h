// Which relations a transaction must lock on the primary before it reads them on a standby, and
// whether it can (rule 67). Parsing a statement that names them takes the locks, also on what their
// views and policies read. AnchorSetup sends that statement.
#pragma once

#include <span>

#include "child/routing/route_plan.h"
#include "child/session/core/session_core.h"

namespace weir::child {

struct MissingLock {
  const parser::Name* relation = nullptr;
  std::uint64_t key = 0; // changes with the settings that decide what the name means
};
using MissingLocks = boost::container::small_vector<MissingLock, 8>;

MissingLocks missing_locks(const SessionCore& core, const RoutePlan& plan);
// False if only running the batch on the primary would take the right locks.
bool can_lock(const SessionCore& core, const Batch& batch, const RoutePlan& plan);
// How many of the first texts of a transaction must have run before a relation is locked.
std::size_t texts_before_locks(std::span<const std::string> block);

} // namespace weir::child

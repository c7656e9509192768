// Who can tell what became of a COMMIT whose server was lost? Pure; see commit_resolver.h and
// test/unit/child/commit_outcome_test.cc.
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/base/clock.h"
#include "common/shmem/views/node_view.h"

namespace weir::child {

enum class AskOutcome : std::uint8_t {
  Wait,    // nobody yet
  Primary, // the present one
  GiveUp,  // it will stay unknown
};

// That the lost server is not the primary any more takes this long at most to be known, if it is
// so.
inline constexpr Milliseconds kNewsPatience{3000};

// LOST: the node. XID: of the transaction. WAITED: since it was lost. OVER: the client has waited
// long enough. The lost server itself, if it is back, may have given the number to another
// transaction: what it had not flushed is gone.
inline AskOutcome whom_to_ask(const shmem::NodeView& nodes, int lost, std::uint64_t xid,
                              Milliseconds waited, bool over) {
  if (nodes.primary < 0 || nodes.primary >= nodes.count || nodes.held)
    return over ? AskOutcome::GiveUp : AskOutcome::Wait;
  const shmem::Node& primary = nodes.nodes[static_cast<std::size_t>(nodes.primary)];
  if (primary.status != shmem::NodeStatus::Up) return over ? AskOutcome::GiveUp : AskOutcome::Wait;
  if (nodes.primary == lost)
    return over || waited >= kNewsPatience ? AskOutcome::GiveUp : AskOutcome::Wait;
  return xid < primary.first_xid ? AskOutcome::Primary : AskOutcome::GiveUp;
}

} // namespace weir::child

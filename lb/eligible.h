// Which nodes may take new reads.
#pragma once

#include <bitset>

#include "common/shmem/views/node_view.h"

namespace weir::lb {

using NodeSet = std::bitset<shmem::kMaxNodes>;

// Readable: the primary and the standbys. Standbys: without the primary.
enum class Candidates { Readable, Standbys };

// True if node ID of VIEW may take a new read: up, ready (a draining or detached node takes none)
// and known to be the primary or a standby. A second writable server, or one whose role is not
// known, is never read, and neither is a standby with other defaults than the primary. While no
// node at all is up, those that are in doubt but serve who is connected to them: better than none.
bool eligible_node(const shmem::NodeView& view, int id,
                   Candidates candidates = Candidates::Readable);

// All nodes that may take a new read, whatever their weight.
NodeSet eligible(const shmem::NodeView& view, Candidates candidates);

// The standbys that should get no new read, because their replay is blocked. None if no other node
// could take the reads.
NodeSet blocked_standbys(const shmem::NodeView& view);

} // namespace weir::lb

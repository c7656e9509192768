// What the children still do on a node that is drained, held or gone, and for which clients.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/shmem/mapping.h"

namespace weir::cluster {

// After the timeout of a drain or switchover, the children and the other members get this long to
// abandon their anchors (shmem::NodeView::abandons_anchors), and to report what is left.
inline constexpr Milliseconds kAbandonTime{2000};

// `epoch` is that of the first node table in which the primary cannot be used. A child that has not
// seen that table may still begin a transaction.
bool all_children_are_quiet(shmem::Mapping& mapping, std::uint64_t epoch);
// Each child has counted its work by that node table or a later one.
bool all_children_counted(shmem::Mapping& mapping, std::uint64_t epoch);

// shmem::NodeWork over all children, as they last counted it.
struct NodeWorkSum {
  std::uint32_t clients = 0;
  std::int32_t server_pid = 0;
  std::uint32_t pinned = 0;
  bool is_busy = false;
};
NodeWorkSum sum_work(shmem::Mapping& mapping, int node);

// The clients that a drain or switchover waits for or has given up, for its reply.
struct NamedClients {
  std::uint32_t count = 0;
  std::vector<std::string> names; // of the first few

  // The names, and how many others there are.
  std::string text() const;
};

// Merges one of the lists of all children.
using ChildList = shmem::Published<shmem::ClientList> shmem::ChildRow::*;
NamedClients read_clients(shmem::Mapping& mapping, ChildList list);

// A sentence about transactions that were given up, with a leading period. Empty if there are none.
std::string abandoned_note(const NamedClients& abandoned);

} // namespace weir::cluster

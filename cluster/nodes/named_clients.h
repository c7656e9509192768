// The clients that a drain or switchover waits for or has given up, for its reply.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/shmem/mapping.h"

namespace weir::cluster {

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

// Bounds the connections of shared_listen over all children. They count against the primary's
// ceiling: one for each child is reserved, and further ones take slots that the pools do not use.
#pragma once

#include "common/ledger/ledger.h"
#include "common/shmem/observations.h"

namespace weir::ledger {

// In these functions `slots` is the server's max_connections less its reserved connections.

// Whether the primary has room for that many listeners beside `leased` pool connections. They get
// at most half of what it offers to clients.
bool listeners_fit(const config::Config& config, std::int32_t slots, std::int32_t leased,
                   std::int32_t listeners);
// The connections of a node that the pools must leave to pgweir itself.
std::int32_t own_connections(const config::Config& config, bool primary, std::int32_t slots,
                             std::int32_t listeners);

// The connections that clients may use on a node, by its last health check and connection_budget.
// With a shared budget this is only an upper bound.
std::int32_t node_budget(const config::Config& config, const shmem::Observation& seen, bool primary,
                         std::int32_t listeners);

// Counts one listener for its lifetime. Create it first and check listeners_fit() afterwards: of
// two children that race, at least one then sees the other.
class ListenerSlot {
public:
  ListenerSlot(Ledger& ledger, int child) : ledger_(ledger), child_(child) {
    ledger_.add_listeners(child_, 1);
  }
  ~ListenerSlot() { ledger_.add_listeners(child_, -1); }
  ListenerSlot(const ListenerSlot&) = delete;
  ListenerSlot& operator=(const ListenerSlot&) = delete;

private:
  Ledger& ledger_;
  int child_;
};

} // namespace weir::ledger

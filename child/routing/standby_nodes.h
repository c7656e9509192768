// The nodes of route = standby. Pure.
#pragma once

#include "lb/eligible.h"
#include "lb/redirect.h"

namespace weir::child {

// The nodes that may serve such a client while they are healthy standbys: those with a weight, and
// the one that its redirect names. If no node has a weight, all may.
inline lb::NodeSet route_standbys(const shmem::NodeView& view, const lb::Redirect& redirect) {
  lb::NodeSet nodes;
  for (int id = 0; id < view.count; ++id)
    nodes[static_cast<std::size_t>(id)] = view.at(id).weight > 0;
  if (nodes.none()) return nodes.set();
  if (redirect.to == lb::Redirect::To::Node && view.has(redirect.node))
    nodes.set(static_cast<std::size_t>(redirect.node));
  return nodes;
}

// What is known of the server behind a connection of such a client.
struct StandbyConnection {
  int node = -1;
  bool reports_writable = false;
  bool may_fall_back = false; // standby_fallback
};

// The connection must close at once, because the client could write on it.
inline bool is_promoted(const shmem::NodeView& view, const StandbyConnection& connection) {
  if (connection.node == view.primary) return !connection.may_fall_back;
  if (connection.node == view.successor.node) return view.successor.is_promoting;
  // Another tool has promoted it. The connection reports that only with its next reply.
  const bool is_writable =
      connection.reports_writable || view.at(connection.node).role == shmem::NodeRole::Primary;
  return is_writable && !connection.may_fall_back;
}

} // namespace weir::child

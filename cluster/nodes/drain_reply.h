// The decisions of DRAIN NODE: when the command returns, and with which text. Pure.
#pragma once

#include <optional>
#include <string>

#include "cluster/nodes/child_work.h"
#include "common/base/clock.h"
#include "common/shmem/watchdog_board.h"

namespace weir::cluster {

struct DrainFacts {
  int node = -1;
  shmem::Drain drain;
  bool is_primary = false;
  bool has_patroni = false; // whose failover a drain does not pause
  NodeWorkSum work;
  bool counted_without_anchors = false; // see shmem::NodeView::abandons_anchors
  NamedClients abandoned;
  std::optional<shmem::PeerDrain> members; // with use_watchdog
  bool lacks_quorum = false;
  bool is_synchronous = false; // synchronous_mode has not removed it from the list yet
  std::string commit_hang;     // why commits will wait while it is stopped
  Milliseconds waited{};
  std::chrono::seconds limit{}; // 0: none
};

// Nothing while the command has to wait.
std::optional<shmem::NodeOutcome> drain_reply(const DrainFacts& facts);
// What it waits for.
std::string drain_obstacle(const DrainFacts& facts);
// "2 clients have a statement or transaction in progress there (server process 123 and others)"
std::string work_text(const NodeWorkSum& work);

// The primary if it is drained, also while it is down; otherwise -1. `last_server` is the host:port
// of the last known primary, for a node that has not answered since pgweir started.
int drained_primary(const shmem::NodeView& view, std::string_view last_server);

} // namespace weir::cluster

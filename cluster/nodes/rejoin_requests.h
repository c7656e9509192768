// Tells the timer of `pgweir rejoin --auto` that a server needs a repair. Only pgweir knows whether
// failover is paused or a node is detached, so the timer does nothing without a request.
//
// A request is an idle connection to that server with the application_name pgweir_follow_N, where N
// is the primary's timeline. It stores nothing, and ends with its cause or with pgweir.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "cluster/cluster_context.h"

namespace weir::cluster {

// The node is a replaced primary or a standby that does not follow, and no operator wants that.
// Pure.
bool needs_rejoin(const shmem::NodeView& view, int id, const std::vector<shmem::Observation>& seen);

class RejoinRequests {
public:
  // A standby that has just started or was just re-pointed needs some seconds to stream.
  static constexpr std::chrono::seconds kDelay{10};

  explicit RejoinRequests(ClusterContext& cluster) : cluster_(cluster) {}

  // Call it about once a second. All requests end while this member may not make any.
  void update(bool may_request, const std::vector<shmem::Observation>& seen);

private:
  struct Request {
    std::uint32_t timeline = 0; // of the primary
    std::uint64_t replayed = 0; // by the node. While that advances, it may still catch up.
    Monotonic connect_at{};     // max() while it is connected
    std::unique_ptr<ServerQuery> session{};
  };
  void connect(int node, Request& request);

  ClusterContext& cluster_;
  std::map<int, Request> requests_; // by node
};

} // namespace weir::cluster

// One child's measurements of all nodes, and the assignment of its sessions to them for
// load_balance_algorithm = adaptive. Pure. Times are in microseconds.
//
// The assignment is a smooth weighted round robin over reads, with slack: a session keeps its node
// until that has had clearly more than its share. So the shares hold with any number of clients,
// and few reads pay for a change of node.
#pragma once

#include <array>
#include <cstdint>

#include "lb/eligible.h"
#include "lb/node_load.h"

namespace weir::lb {

class ClusterLoad {
public:
  // Children differ in `seed`, so that their first sessions start on different nodes.
  explicit ClusterLoad(std::uint64_t seed);

  NodeLoad& node(int id) { return nodes_.at(static_cast<std::size_t>(id)); }
  UsualTimes& usual_times() { return usual_times_; }

  struct Assignment {
    int node = -1; // -1 if no allowed node has a weight
    // A node that has lost one more read to its NodeLoad::factor(), or -1.
    int passed_over = -1;
  };
  // Counts one read. `current` is the session's node, or -1 if it has none.
  Assignment assign(const shmem::NodeView& view, const NodeSet& allowed, int current,
                    std::int64_t now);

private:
  using PerNode = std::array<double, shmem::kMaxNodes>;

  void update(const shmem::NodeView& view, std::int64_t now);

  std::array<NodeLoad, shmem::kMaxNodes> nodes_{};
  UsualTimes usual_times_;
  // What each node is owed.
  PerNode reads_{};
  PerNode sessions_{};
  PerNode passed_over_{}; // fractions of a read that have not been reported
  double recent_reads_ = 0;
  std::int64_t updated_at_ = 0;
};

} // namespace weir::lb

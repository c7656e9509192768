#include "lb/eligible.h"

#include <utility>

namespace weir::lb {
namespace {

bool has_role(const shmem::NodeView& view, int id, Candidates candidates) {
  const shmem::Node& node = view.nodes[static_cast<std::size_t>(id)];
  if (node.port == 0) return false;
  if (id == view.primary) return candidates == Candidates::Readable;
  const bool gets_no_reads = node.not_following() || node.defaults_differ || node.no_load_balance;
  return node.role == shmem::NodeRole::Standby && !gets_no_reads;
}

bool any_is_well(const shmem::NodeView& view) {
  for (int id = 0; std::cmp_less(id, view.size()); ++id) {
    if (has_role(view, id, Candidates::Readable) && view.at(id).usable()) return true;
  }
  return false;
}

} // namespace

bool eligible_node(const shmem::NodeView& view, int id, Candidates candidates) {
  if (id < 0 || std::cmp_greater_equal(id, view.size())) return false;
  const shmem::Node& node = view.nodes[static_cast<std::size_t>(id)];
  return has_role(view, id, candidates) &&
         (node.usable() || (node.keeps_connections() && !any_is_well(view)));
}

NodeSet eligible(const shmem::NodeView& view, Candidates candidates) {
  NodeSet set;
  for (int id = 0; std::cmp_less(id, view.size()); ++id) {
    if (eligible_node(view, id, candidates)) set.set(static_cast<std::size_t>(id));
  }
  return set;
}

NodeSet blocked_standbys(const shmem::NodeView& view) {
  NodeSet blocked;
  bool has_alternative = false;
  for (int id = 0; std::cmp_less(id, view.size()); ++id) {
    const shmem::Node& node = view.at(id);
    blocked[static_cast<std::size_t>(id)] = node.replay_blocked;
    // Reads fall back to the primary, whatever its weight.
    const bool takes_reads = id == view.primary ? !view.held : node.weight > 0;
    has_alternative |= takes_reads && !node.replay_blocked && eligible_node(view, id);
  }
  return has_alternative ? blocked : NodeSet();
}

} // namespace weir::lb

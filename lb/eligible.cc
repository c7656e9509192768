#include "lb/eligible.h"

#include <utility>

namespace weir::lb {
namespace {

bool has_role(const shmem::NodeView& view, int id, Candidates candidates) {
  const shmem::Node& node = view.nodes[static_cast<std::size_t>(id)];
  if (node.port == 0) return false;
  if (id == view.primary) return candidates == Candidates::Readable;
  return node.role == shmem::NodeRole::Standby && !node.not_following();
}

bool is_well(const shmem::NodeView& view, int id, Candidates candidates) {
  return has_role(view, id, candidates) && view.nodes[static_cast<std::size_t>(id)].usable();
}

bool any_is_well(const shmem::NodeView& view) {
  for (int id = 0; std::cmp_less(id, view.size()); ++id) {
    if (is_well(view, id, Candidates::Readable)) return true;
  }
  return false;
}

} // namespace

bool eligible_node(const shmem::NodeView& view, int id, Candidates candidates) {
  if (id < 0 || std::cmp_greater_equal(id, view.size())) return false;
  if (is_well(view, id, candidates)) return true;
  return has_role(view, id, candidates) &&
         view.nodes[static_cast<std::size_t>(id)].keeps_connections() && !any_is_well(view);
}

NodeSet eligible(const shmem::NodeView& view, Candidates candidates) {
  NodeSet set;
  for (int id = 0; std::cmp_less(id, view.size()); ++id) {
    if (eligible_node(view, id, candidates)) set.set(static_cast<std::size_t>(id));
  }
  return set;
}

} // namespace weir::lb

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

} // namespace weir::lb

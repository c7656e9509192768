#include "cluster/nodes/client_roles.h"

#include <algorithm>
#include <cstddef>
#include <span>

namespace weir::cluster {

bool needs_client_roles(const shmem::NodeView& old, const std::vector<shmem::Observation>& seen,
                        bool has_user, const Incumbent& incumbent) {
  if (!has_user) return seen.size() > 1;
  if (std::ranges::any_of(seen, [](const auto& one) { return one.in_recovery >= 0; })) return false;
  const auto refuses = [](const shmem::Observation& one) {
    return one.answer == shmem::Answer::BadCredentials || one.answer == shmem::Answer::Error;
  };
  return shmem::has_client_roles(old) ||
         (!incumbent.awaits_checks && std::ranges::any_of(seen, refuses));
}

int choose_by_client_roles(const shmem::NodeView& old, const shmem::NodeView& view,
                           const Incumbent& incumbent) {
  using enum shmem::NodeRole;
  const std::span nodes(view.nodes.data(), static_cast<std::size_t>(view.count));
  const auto has_role = [&](int id, shmem::NodeRole role) {
    const shmem::Node& node = view.at(id);
    return node.usable() && !node.overtaken() && node.role == role;
  };
  const auto first = [&](shmem::NodeRole role) {
    if (incumbent.node >= 0 && has_role(incumbent.node, role)) return incumbent.node;
    for (int id = 0; id < view.count; ++id) {
      if (has_role(id, role)) return id;
    }
    return -1;
  };
  const int last = incumbent.node;
  const bool has_flag = std::ranges::any_of(nodes, &shmem::Node::always_primary);
  const bool last_is_unreported = last >= 0 && has_role(last, Unknown) && !has_flag;
  if (last_is_unreported && last == old.primary) return last;
  if (const int writable = first(Primary); writable >= 0) return writable;
  if (last_is_unreported) return last;
  if (has_flag || incumbent.was_writable) return -1;

  const int assumed = first(Unknown);
  const auto is_unchecked = [](const shmem::Node& node) {
    return node.status == shmem::NodeStatus::Unknown;
  };
  const auto earlier = assumed >= 0 ? nodes.first(static_cast<std::size_t>(assumed)) : nodes;
  if (incumbent.awaits_checks && std::ranges::any_of(earlier, is_unchecked)) return -1;
  return assumed >= 0 ? assumed : first(Standby);
}

void mark_replaced_primary(shmem::NodeView& view, const std::vector<shmem::Observation>& seen,
                           const Incumbent& incumbent) {
  const bool replaced = incumbent.was_writable && incumbent.node >= 0 && view.primary >= 0 &&
                        view.primary != incumbent.node;
  if (!replaced) return;
  const auto former = static_cast<std::size_t>(incumbent.node);
  shmem::Node& node = view.nodes.at(former);
  if (seen.at(former).in_recovery != 1 && !node.always_primary)
    node.exclusion = shmem::Exclusion::Overtaken;
}

} // namespace weir::cluster

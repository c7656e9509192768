#include "cluster/nodes/agreed_nodes.h"

#include <cstddef>

namespace weir::cluster {
namespace {

using shmem::AgreedNodeState;
using shmem::Belief;
using shmem::Node;
using shmem::NodeAdmin;
using shmem::NodeRole;
using shmem::NodeStatus;
using shmem::NodeWish;

bool detached(const Node& node) {
  return node.admin == NodeAdmin::Detached;
}

} // namespace

shmem::Observation as_agreed(shmem::Observation seen, bool agreed_down) {
  if (agreed_down && (seen.belief == Belief::Up || seen.belief == Belief::Doubtful)) {
    if (seen.text.view().empty()) seen.text.assign("most watchdog members cannot reach it");
    seen.belief = Belief::Down;
  } else if (!agreed_down && seen.belief == Belief::Down) {
    seen.belief = Belief::Doubtful;
  }
  return seen;
}

std::vector<NodeProposal> orders(const shmem::NodeView& view, const AgreedNodes* before,
                                 const AgreedNodes& now) {
  std::vector<NodeProposal> made;
  for (int id = 0; id < view.count; ++id) {
    const auto index = static_cast<std::size_t>(id);
    const AgreedNodeState is = now[index];
    const Node& node = view.nodes[index];
    if (node.status == NodeStatus::Unused ||
        (before != nullptr && (*before)[index].fenced == is.fenced &&
         (*before)[index].detached == is.detached))
      continue;
    if (is.detached && !detached(node)) made.push_back({NodeWish::Detach, id});
    if (is.fenced && !is.detached && !node.fenced()) made.push_back({NodeWish::Fence, id});
    if (!is.fenced && !is.detached && node.fenced()) made.push_back({NodeWish::Release, id});
    if (!is.fenced && !is.detached && detached(node)) made.push_back({NodeWish::Attach, id});
  }
  return made;
}

std::optional<NodeProposal> proposal(const shmem::NodeView& view, const AgreedNodes& agreed,
                                     int candidate, bool leads) {
  const int primary = view.primary;
  if (leads && primary >= 0 && (candidate >= 0 || agreed[static_cast<std::size_t>(primary)].fenced))
    return NodeProposal{NodeWish::Settle, primary, -1};
  for (int id = 0; id < view.count; ++id) {
    const Node& node = view.at(id);
    const AgreedNodeState is = agreed[static_cast<std::size_t>(id)];
    if (node.status == NodeStatus::Unused) continue;
    if (detached(node) && !is.detached) return NodeProposal{NodeWish::Detach, id, -1};
    if (!detached(node) && is.detached) return NodeProposal{NodeWish::Attach, id, -1};
    if (!leads || primary < 0) continue;
    if (node.fenced() && !is.fenced) return NodeProposal{NodeWish::Fence, id, -1};
    if (!node.fenced() && is.fenced && node.status == NodeStatus::Up &&
        node.role == NodeRole::Standby)
      return NodeProposal{NodeWish::Release, id, -1};
  }
  return std::nullopt;
}

} // namespace weir::cluster

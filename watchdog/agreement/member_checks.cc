#include "watchdog/agreement/member_checks.h"

#include <fmt/format.h>

#include <algorithm>

#include "watchdog/agreement/agreement.h"

namespace weir::watchdog {
namespace {

bool lists_nodes(const MemberRecord& record) {
  return std::ranges::any_of(record.nodes, [](const auto& one) { return !one.address.empty(); });
}

std::string_view address_of(const MemberRecord& record, std::size_t node) {
  return node < record.nodes.size() ? record.nodes[node].address : std::string_view();
}

// Members on different machines cannot use the same name for such a server.
bool is_local_address(std::string_view address) {
  constexpr std::array kLocal{"/", "@", ":", "localhost:", "127."};
  return std::ranges::any_of(kLocal, [address](auto start) { return address.starts_with(start); });
}

std::string successor_obstacle(const ClusterState& state, int id) {
  const Member* member = state.member(id);
  if (member == nullptr) return fmt::format("member {} is not a running proxy", id);
  if (!member->record.stands) return fmt::format("member {} is stopping", id);
  if (!member->record.reached)
    return fmt::format("member {} cannot serve clients or set the virtual IP: see its log", id);
  return is_blind(state, id) ? fmt::format("member {} cannot reach the primary", id) : "";
}

} // namespace

std::string old_member_refusal(const ClusterState& state) {
  for (const auto& [id, member] : state.members) {
    if (member.record.format >= kMemberFormat) continue;
    return fmt::format("member {} runs a release that is too old, so this member does not lead or "
                       "hold the virtual IP: upgrade every member to 1.0.0 first, then to this "
                       "release",
                       id);
  }
  return {};
}

int vip_holder(const ClusterState& state) {
  for (const auto& [id, member] : state.members) {
    if (member.record.vip_is_set) return id;
  }
  return -1;
}

std::string handover_obstacle(const ClusterState& state, int self, int successor) {
  if (state.agreed.candidate >= 0) return "the primary is being changed; try again afterwards";
  if (successor >= 0) return successor_obstacle(state, successor);
  std::string obstacle = "no other proxy is running";
  for (const auto& [id, member] : state.members) {
    if (id != self && !obstacle.empty()) obstacle = successor_obstacle(state, id);
  }
  return obstacle;
}

int member_without(const ClusterState& state, int node) {
  for (const auto& [id, member] : state.members) {
    const bool lacks_it = address_of(member.record, static_cast<std::size_t>(node)).empty();
    if (lists_nodes(member.record) && lacks_it) return id;
  }
  return -1;
}

std::string node_list_difference(const ClusterState& state, int self) {
  const Member* me = state.member(self);
  if (me == nullptr || !lists_nodes(me->record)) return {};
  const auto shown = [](std::string_view address) { return address.empty() ? "missing" : address; };
  for (const auto& [id, member] : state.members) {
    if (!lists_nodes(member.record)) continue;
    const std::size_t count = std::max(me->record.nodes.size(), member.record.nodes.size());
    for (std::size_t node = 0; node < count; ++node) {
      const std::string_view mine = address_of(me->record, node);
      const std::string_view theirs = address_of(member.record, node);
      const bool both_have_it = !mine.empty() && !theirs.empty();
      const bool may_be_alias = both_have_it && is_local_address(mine) != is_local_address(theirs);
      if (mine != theirs && !may_be_alias)
        return fmt::format("node {} is {} here, but {} on member {}", node, shown(mine),
                           shown(theirs), id);
    }
  }
  return {};
}

int member_with_disk(const ClusterState& state, int self, shmem::DiskSpace space) {
  for (const auto& [id, member] : state.members) {
    if (id != self && member.record.disk >= space) return id;
  }
  return -1;
}

} // namespace weir::watchdog

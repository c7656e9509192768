#include "watchdog/agreement/cluster_state.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/base/number.h"

namespace weir::watchdog {
namespace {

// KEY is PREFIX and the number of a pgweir.
std::optional<int> number_behind(std::string_view key, std::string_view prefix) {
  if (!key.starts_with(prefix)) return std::nullopt;
  key.remove_prefix(prefix.size());
  const auto id = number_between(key, 0, kMaxMembers - 1);
  return id && std::to_string(*id) == key ? id : std::nullopt;
}

// A key that nobody can read is taken all the same: it is under a lease, and goes.
void take_leader(const KeyValue& one, ClusterState& state) {
  const std::optional<LeaderRecord> record = leader_in(one.value);
  if (!record) state.damaged.push_back(one.key);
  state.leader =
      Leader{record ? record->member : -1, one.created, one.lease, record && record->clean};
}

void take_pause(const KeyValue& one, ClusterState& state) {
  state.pause_modified = one.modified;
  state.pause_stamp = parse_number<std::int64_t>(one.value).value_or(0);
  if (state.pause_stamp > 0 && std::to_string(state.pause_stamp) == one.value) return;
  state.pause_stamp = 0;
  state.damaged.push_back(one.key);
}

void take_agreed(const KeyValue& one, const ClusterState& old, ClusterState& state) {
  state.agreed_modified = one.modified;
  if (old.agreed_modified == one.modified) {
    state.agreed = old.agreed;
    state.agreed_is_damaged = old.agreed_is_damaged;
  } else if (auto agreed = agreed_in(one.value)) {
    state.agreed = std::move(*agreed);
  } else {
    state.agreed_is_damaged = true;
  }
  if (state.agreed_is_damaged) state.damaged.push_back(one.key);
}

void take_member(int id, const KeyValue& one, const Member* before, ClusterState& state) {
  if (before != nullptr && before->modified == one.modified) {
    state.members.emplace(id, *before);
  } else if (auto record = member_in(one.value)) {
    state.members.emplace(id, Member{std::move(*record), one.value, one.lease, one.modified});
  } else { // it is there, and sees nothing
    state.members.emplace(id, Member{MemberRecord{}, one.value, one.lease, one.modified});
    state.damaged.push_back(one.key);
  }
}

NodeDrain drain_of(const Member& member, int node) {
  const auto found = std::ranges::find(member.record.drains, node, &NodeDrain::node);
  return found != member.record.drains.end() ? *found : NodeDrain{};
}

} // namespace

shmem::SharedSynchronous shared_synchronous(const ClusterState& state, int self) {
  shmem::SharedSynchronous shared{state.revision != 0, state.synchronous};
  for (const auto& [id, member] : state.members) {
    if (id == self) continue;
    shared.overruled = shared.overruled || member.record.overrules_synchronous;
    shared.least_version = std::min(shared.least_version, member.record.synchronous_version);
  }
  return shared;
}

bool other_is_overdue(const ClusterState& cluster, int self) {
  return std::ranges::any_of(cluster.members, [self](const auto& one) {
    return one.first != self && one.second.record.overdue;
  });
}

std::vector<NodeDrain> own_drains(const shmem::NodeView& view) {
  std::vector<NodeDrain> drains;
  for (int node = 0; node < view.count; ++node) {
    const shmem::Drain& drain = view.at(node).drain;
    if (drain.stamp != 0) drains.push_back({node, drain.stamp, drain.idle});
  }
  return drains;
}

std::array<shmem::PeerDrain, shmem::kMaxNodes> peer_drains(const shmem::NodeView& view,
                                                           const ClusterState& cluster, int self) {
  std::array<shmem::PeerDrain, shmem::kMaxNodes> drains{};
  for (int node = 0; node < view.count; ++node) {
    shmem::PeerDrain& drain = drains.at(static_cast<std::size_t>(node));
    drain.stamp = view.at(node).drain.stamp;
    for (const auto& [id, member] : cluster.members) {
      if (id != self) drain.stamp = std::max(drain.stamp, drain_of(member, node).stamp);
    }
    for (const auto& [id, member] : cluster.members) {
      if (id == self) continue;
      const NodeDrain other = drain_of(member, node);
      if (other.stamp != drain.stamp) {
        drain.unaware = id;
      } else if (shmem::Drain{other.stamp, other.idle}.waits()) {
        drain.busy = id;
      }
    }
  }
  return drains;
}

ClusterState read_cluster(const Keys& keys, const RangeAnswer& answer, const ClusterState& old) {
  ClusterState state;
  state.revision = answer.revision;
  for (const KeyValue& one : answer.found) {
    if (one.key == keys.leader()) {
      take_leader(one, state);
    } else if (one.key == keys.agreed()) {
      take_agreed(one, old, state);
    } else if (one.key == keys.released()) {
      state.released = one.modified;
    } else if (one.key == keys.pause()) {
      take_pause(one, state);
    } else if (one.key == keys.synchronous()) {
      state.synchronous.assign(one.value);
      state.synchronous_modified = one.modified;
    } else if (const auto id = number_behind(one.key, keys.prefix + "members/")) {
      if (*id < keys.members) take_member(*id, one, old.member(*id), state);
    } else if (const auto gone = number_behind(one.key, keys.prefix + "left/")) {
      state.left.insert(*gone);
    } else if (const auto waiting = number_behind(one.key, keys.prefix + "restarted/")) {
      state.restarted.insert(*waiting);
    }
  }
  return state;
}

std::optional<std::vector<Decision>> decisions_after(const Agreed& agreed, const Agreed& known) {
  if (known.serial > agreed.serial) return std::nullopt;
  const auto missed = static_cast<std::uint64_t>(agreed.serial - known.serial);
  if (missed > agreed.log.size()) return std::nullopt;
  const auto first = agreed.log.end() - static_cast<std::ptrdiff_t>(missed);
  if (first != agreed.log.begin() && !known.log.empty() && *(first - 1) != known.log.back())
    return std::nullopt;
  return std::vector<Decision>(first, agreed.log.end());
}

} // namespace weir::watchdog

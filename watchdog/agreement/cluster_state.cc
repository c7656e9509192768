#include "watchdog/agreement/cluster_state.h"

#include <algorithm>
#include <charconv>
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

class Reader {
public:
  Reader(const Keys& keys, const ClusterState& old)
      : keys_(keys), old_(old), members_(keys.prefix + "members/"), left_(keys.prefix + "left/") {}

  ClusterState read(const RangeAnswer& answer) {
    state_.revision = answer.revision;
    for (const KeyValue& one : answer.found) take(one);
    return std::move(state_);
  }

private:
  void take(const KeyValue& one) {
    if (one.key == keys_.leader()) {
      take_leader(one);
    } else if (one.key == keys_.agreed()) {
      take_agreed(one);
    } else if (one.key == keys_.released()) {
      state_.released = one.modified;
    } else if (one.key == keys_.pause()) {
      take_pause(one);
    } else if (one.key == keys_.synchronous()) {
      state_.synchronous.assign(one.value);
      state_.synchronous_modified = one.modified;
    } else if (const auto id = number_behind(one.key, members_)) {
      take_member(*id, one);
    } else if (const auto gone = number_behind(one.key, left_)) {
      state_.left.insert(*gone);
    }
  }

  // A key that nobody can read is taken all the same: it is under a lease, and goes.
  void take_leader(const KeyValue& one) {
    const std::optional<LeaderRecord> record = leader_in(one.value);
    if (!record) state_.damaged.push_back(one.key);
    state_.leader =
        Leader{record ? record->member : -1, one.created, one.lease, record && record->clean};
  }

  void take_pause(const KeyValue& one) {
    state_.pause_modified = one.modified;
    std::from_chars(one.value.data(), one.value.data() + one.value.size(), state_.pause_stamp);
    if (state_.pause_stamp > 0 && std::to_string(state_.pause_stamp) == one.value) return;
    state_.pause_stamp = 0;
    state_.damaged.push_back(one.key);
  }

  void take_agreed(const KeyValue& one) {
    state_.agreed_modified = one.modified;
    if (old_.agreed_modified == one.modified) {
      state_.agreed = old_.agreed;
      state_.agreed_is_damaged = old_.agreed_is_damaged;
    } else if (auto agreed = agreed_in(one.value)) {
      state_.agreed = std::move(*agreed);
    } else {
      state_.agreed_is_damaged = true;
    }
    if (state_.agreed_is_damaged) state_.damaged.push_back(one.key);
  }

  void take_member(int id, const KeyValue& one) {
    if (id >= keys_.members) return;
    const Member* before = old_.member(id);
    if (before != nullptr && before->modified == one.modified) {
      state_.members.emplace(id, *before);
    } else if (auto record = member_in(one.value)) {
      state_.members.emplace(id, Member{std::move(*record), one.value, one.lease, one.modified});
    } else { // it is there, and sees nothing
      state_.members.emplace(id, Member{MemberRecord{}, one.value, one.lease, one.modified});
      state_.damaged.push_back(one.key);
    }
  }

  const Keys& keys_;
  const ClusterState& old_;
  const std::string members_;
  const std::string left_;
  ClusterState state_;
};

} // namespace

bool has_legacy_member(const ClusterState& state) {
  return std::ranges::any_of(
      state.members, [](const auto& one) { return one.second.record.format < kMemberFormat; });
}

shmem::SharedSynchronous shared_synchronous(const ClusterState& state, int self) {
  shmem::SharedSynchronous shared{state.revision != 0, state.synchronous};
  for (const auto& [id, member] : state.members) {
    if (id == self) continue;
    shared.overruled = shared.overruled || member.record.overrules_synchronous;
    shared.least_version = std::min(shared.least_version, member.record.synchronous_version);
  }
  return shared;
}

ClusterState read_cluster(const Keys& keys, const RangeAnswer& answer, const ClusterState& old) {
  return Reader(keys, old).read(answer);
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

// All that the store says about the pgweirs at one revision. Pure.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/etcd/kv.h"
#include "common/shmem/watchdog_board.h"
#include "watchdog/agreement/records.h"

namespace weir::watchdog {

struct Leader {
  int member = -1;
  Revision term = 0;
  LeaseId lease = 0;
  bool clean = false;
  bool operator==(const Leader&) const = default;
};

struct Member {
  MemberRecord record;
  std::string text; // of the record, as it was written
  LeaseId lease = 0;
  Revision modified = 0;
};

struct ClusterState {
  Revision revision = 0; // 0: nothing was read yet
  std::optional<Leader> leader;
  Revision released = 0;         // when the last leader has gone on purpose; 0: it has not
  std::map<int, Member> members; // those that are there, by id
  std::set<int> left;            // those that were stopped on purpose
  std::set<int> restarted;       // see Keys::restarted()
  Agreed agreed;
  Revision agreed_modified = 0;   // 0: nothing was ever decided
  bool agreed_is_damaged = false; // then nobody decides anything
  std::int64_t pause_stamp = 0;
  Revision pause_modified = 0;
  shmem::SynchronousText synchronous;
  Revision synchronous_modified = 0;
  std::vector<std::string> damaged; // keys whose values nobody can have meant

  const Member* member(int id) const {
    const auto it = members.find(id);
    return it == members.end() ? nullptr : &it->second;
  }
};

shmem::SharedSynchronous shared_synchronous(const ClusterState& state, int self);

// DRAIN NODE across members. Each member's record lists its stamp for every node that was ever
// drained, and whether its clients have finished there. The highest stamp wins (shmem::Drain), so a
// member that was away catches up when it returns.
//
// For this member's record.
std::vector<NodeDrain> own_drains(const shmem::NodeView& view);
// For its parent.
std::array<shmem::PeerDrain, shmem::kMaxNodes> peer_drains(const shmem::NodeView& view,
                                                           const ClusterState& cluster, int self);

// See shmem::ParentWord::overdue.
bool other_is_overdue(const ClusterState& cluster, int self);

// ANSWER: of all keys under the prefix. OLD: what was read before; values that have not changed are
// not parsed again.
ClusterState read_cluster(const Keys& keys, const RangeAnswer& answer, const ClusterState& old);

// The decisions that who has KNOWN that state has missed. Nothing: they are not all there any more,
// or that was another history: then AGREED counts as a whole.
std::optional<std::vector<Decision>> decisions_after(const Agreed& agreed, const Agreed& known);

} // namespace weir::watchdog

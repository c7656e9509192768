// The value copy of one backend node that every decision is made on. Written by the parent alone
// (node table), published as a whole; see layout.h.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "common/base/endpoint.h"
#include "common/base/enum_text.h"

namespace weir::shmem {

// Nodes 0 to 127 can be configured, as in Pgpool-II. One more id stands for the own server of any
// [databases] entry with host=. It never appears in the shared node table.
inline constexpr int kDirectNode = 128;
inline constexpr int kMaxNodes = kDirectNode + 1;

// Operational status. Unknown: not checked yet. Suspect: checks fail, no verdict yet.
enum class NodeStatus : std::uint8_t { Unused, Unknown, Up, Suspect, Down };
// What an operator wants of the node. Draining: nothing new is sent there, and it is detached once
// nobody uses it. Fenced: pgweir has detached it, because another node was to replace it as the
// primary. It is attached again when it follows the primary.
enum class NodeAdmin : std::uint8_t { Ready, Draining, Detached, Fenced };
// Why a node's data is not used, although the server answers. A fenced node can have one too.
enum class Exclusion : std::uint8_t {
  None,
  Stranded,    // NotFollowing, and known to be on the timeline of an earlier primary
  Overtaken,   // it is writable, and lacks what a newer primary wrote; only an operator readmits it
  NotFollowing // it is a standby that does not follow the primary, or has not yet shown that it
               // does
};
enum class NodeRole : std::uint8_t { Unknown, Primary, Standby };
// If no health check can log in, a node's role is what a client's connection has reported.
enum class RoleSource : std::uint8_t { HealthCheck, Client, Unreported };
BOOST_DESCRIBE_ENUM(NodeStatus, Unused, Unknown, Up, Suspect, Down)

// Text of fixed size, NUL-padded, as shared memory needs it.
template <std::size_t N> struct FixedText {
  std::array<char, N> chars{};
  void assign(std::string_view text) {
    chars.fill('\0');
    text.copy(chars.data(), N - 1);
  }
  std::string_view view() const { return {chars.data(), ::strnlen(chars.data(), N)}; }
  bool operator==(const FixedText&) const = default;
};

// DRAIN NODE. A drained node keeps its role, and the children start nothing new there.
struct Drain {
  // Odd from DRAIN NODE until ATTACH NODE. Each command gets a higher stamp, so the status file and
  // the other members are merged by taking the maximum.
  std::int64_t stamp = 0;
  bool idle = false; // the last transaction of this pgweir there has ended

  bool active() const { return stamp % 2 != 0; }
  bool waits() const { return active() && !idle; }
  bool operator==(const Drain&) const = default;
};

struct Node {
  FixedText<256> hostname; // as configured: a name, an address or a socket directory
  // resolved by health: what children connect to (numeric address or socket directory)
  FixedText<256> address;
  FixedText<160> reason;          // why it is not usable, in words; empty if it is
  FixedText<64> application_name; // backend_application_nameN
  FixedText<64> detached_by;      // who has asked for it; empty if nobody has
  std::int32_t port = 0;          // 0: slot unused
  double weight = 0;              // backend_weightN or primary_weight; not normalized
  NodeStatus status = NodeStatus::Unused;
  NodeAdmin admin = NodeAdmin::Ready;
  Drain drain;
  Exclusion exclusion = Exclusion::None;
  NodeRole role = NodeRole::Unknown;
  RoleSource role_source = RoleSource::HealthCheck;
  bool always_primary = false;   // backend_flagN ALWAYS_PRIMARY
  bool allow_to_failover = true; // backend_flagN
  // it is the primary, or was when it came into doubt: no other takes its place before a verdict
  bool holds_place = false;
  // it serves who is connected, and has no place for another: Up, or Suspect if nobody knows why
  bool saturated = false;
  bool was_away = false; // it was down while it was detached: somebody has worked on it
  bool frozen = false;   // Down and silent or stalled: connections to it never end by themselves
  bool storage_stalled = false; // it answers, but cannot commit
  bool replay_blocked = false;  // a standby that gets no new reads, by avoid_blocked_standbys
  bool defaults_differ = false; // a standby whose settings would change results; it gets no reads
  bool no_load_balance = false; // a standby with Patroni's tag noloadbalance; it gets no reads
  bool seen_connected = false;  // a client was served there: Pgpool's "up" as opposed to "waiting"
  std::int64_t changed_at = 0;  // epoch seconds of the last change of status or role
  bool in_transition = false;   // a change of the primary explains why it is out of service
  bool needs_force = false;     // it is writable, and `reason` tells why it is not the primary
  bool in_other_site = false;   // than this pgweir
  ServerEndpoint endpoint; // as the health check finds it; without a server if it cannot log in

  bool fenced() const { return admin == NodeAdmin::Fenced; }
  bool detached() const { return admin == NodeAdmin::Detached || fenced(); }
  bool overtaken() const { return exclusion == Exclusion::Overtaken; }
  bool stranded() const { return exclusion == Exclusion::Stranded; }
  bool not_following() const { return exclusion == Exclusion::NotFollowing || stranded(); }
  // It is down, and DISALLOW_TO_FAILOVER forbids anything but leaving it out.
  bool quarantined() const { return status == NodeStatus::Down && !allow_to_failover; }
  bool usable() const { return status == NodeStatus::Up && admin == NodeAdmin::Ready; }
  // What is connected to it stays so.
  bool keeps_connections() const {
    return usable() || (status == NodeStatus::Suspect && saturated && admin == NodeAdmin::Ready);
  }
};

// The standby that is about to become the primary. Clients of the standby route start nothing
// there.
struct Successor {
  std::int32_t node = -1;
  bool is_promoting = false; // it may become writable at any time, so their connections close
  bool operator==(const Successor&) const = default;
};

// All nodes at one moment.
struct NodeView {
  std::uint64_t epoch = 0;   // grows with each change
  std::int32_t count = 0;    // slots in use: 0 … count-1 (some may be Unused)
  std::int32_t primary = -1; // node id of the one writable server, -1 = none known
  // the primary is about to be another: nothing new begins there, and clients wait as if there were
  // none
  bool held = false;
  // A drain or switchover has reached its TIMEOUT, and no longer waits for transactions that have
  // only read on a standby. This lasts until a primary takes new work again.
  bool abandons_anchors = false;
  // Since when no primary has worked, on the monotonic clock; 0: one does. A drained primary counts
  // as lost once it is idle.
  std::int64_t primary_lost_at_ms = 0;
  Successor successor;
  std::array<Node, kMaxNodes> nodes{};

  // `count` as a safe bound of `nodes`.
  std::size_t size() const { return static_cast<std::size_t>(std::clamp(count, 0, kMaxNodes)); }
  bool has(int id) const { return id >= 0 && id < count; }
  const Node& at(int id) const { return nodes.at(static_cast<std::size_t>(id)); }
  Node& at(int id) { return nodes.at(static_cast<std::size_t>(id)); }
};

inline bool primary_takes_new_work(const NodeView& view) {
  return view.has(view.primary) && !view.held && !view.at(view.primary).drain.active();
}

// A single node may be meant to be a standby.
inline Purpose purpose_of(const NodeView& view, int id) {
  if (view.at(id).always_primary) return Purpose::Writer;
  if (view.count <= 1) return Purpose::Any;
  return id == view.primary ? Purpose::Writer : Purpose::Reader;
}

// No health check can log in, so there are no WAL positions either.
inline bool has_client_roles(const NodeView& view) {
  return std::any_of(view.nodes.begin(), view.nodes.begin() + view.count,
                     [](const Node& node) { return node.role_source != RoleSource::HealthCheck; });
}

// Each node has been checked since pgweir was started, with whatever outcome.
inline bool all_checked(const NodeView& view) {
  return view.count > 0 &&
         std::none_of(view.nodes.begin(), view.nodes.begin() + view.count,
                      [](const Node& node) { return node.status == NodeStatus::Unknown; });
}

} // namespace weir::shmem

// What the watchdog process and the others tell each other (use_watchdog): the parent says what it
// wants decided, the watchdog what is agreed, who leads, and what may be let through. Each row has
// one writer; who has written wakes the other.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

#include "common/base/enum_text.h"
#include "common/shmem/node_request.h"
#include "common/shmem/published.h"
#include "common/shmem/views/node_view.h"

namespace weir::shmem {

// Joining: nothing is known yet. NoQuorum: the store has not answered for the length of a lease.
enum class WatchdogState : std::uint8_t { Joining, Follower, Leader, NoQuorum, Leaving };
BOOST_DESCRIBE_ENUM(WatchdogState, Joining, Follower, Leader, NoQuorum, Leaving)

// Held: writes wait for a moment, as while a primary is lost. Reads: writes get an error at once.
// None: everybody does.
enum class Passage : std::uint8_t { All, Held, Reads, None };
BOOST_DESCRIBE_ENUM(Passage, All, Held, Reads, None)

// What the parent can ask for. The last ones are the leader's alone.
//   Fence     the node may be writable and must not be used
//   Promote   `node` takes the place of `other`, which is down; Switch: of one that is well
//   Settle    `node` is the primary; Release: who was replaced follows the new one
enum class NodeWish : std::uint8_t {
  None,
  Detach,
  Attach,
  Fence,
  Promote,
  Switch,
  Settle,
  Release
};
BOOST_DESCRIBE_ENUM(NodeWish, None, Detach, Attach, Fence, Promote, Switch, Settle, Release)

// The set of synchronous_mode, which the watchdog stores without reading it. See
// cluster/synchronous/synchronous_store.h.
using SynchronousText = FixedText<768>;
struct SynchronousOffer {
  SynchronousText expected;
  SynchronousText next;      // replaces `expected` in etcd; empty: there is no offer
  std::int64_t version = -1; // of the set on this member's disk; -1: the mode is off here
  bool overrules = false;    // this member has emptied the set while it was alone
  bool operator==(const SynchronousOffer&) const = default;
};
struct SharedSynchronous {
  bool known = false;
  SynchronousText text;
  // Over the other members that are present:
  bool overruled = false;
  std::int64_t least_version = INT64_MAX;
  bool operator==(const SharedSynchronous&) const = default;
};

// Why the leader cannot replace a lost primary; empty if it can, or if there is a primary.
using ObstacleText = FixedText<256>;

// Writer: the parent.
struct ParentWord {
  enum class Stage : std::uint8_t { Run, HandOver, Leave }; // of this pgweir's life
  std::uint64_t wish_number = 0;                            // the next wish has the next one
  NodeWish wish = NodeWish::None;
  Stage stage = Stage::Run;
  std::int32_t node = -1;
  std::int32_t other = -1;
  FixedText<64> who;
  std::int64_t applied = 0;     // all decisions up to that serial are in effect here
  std::int64_t pause_stamp = 0; // cluster/failover/failover_pause.h
  bool overdue = false; // a drain or switchover has waited its timeout for the others' clients
  SynchronousOffer synchronous;
  ObstacleText obstacle;
};

struct AgreedNodeState {
  bool down = false;
  bool detached = false;
  bool fenced = false;
  bool operator==(const AgreedNodeState&) const = default;
};

// What the other members report about the drain of a node.
struct PeerDrain {
  std::int64_t stamp = 0;    // the latest, including this member's; see Drain
  std::int32_t busy = -1;    // a member whose clients still work on the node
  std::int32_t unaware = -1; // a member that does not have that stamp
  bool operator==(const PeerDrain&) const = default;
};

// One of the pgweirs, as the others know it.
struct PgweirView {
  // Left: stopped on purpose. Witness: only its etcd is there
  enum class Presence : std::uint8_t { Unknown, There, Left, Lost, Witness };
  Presence presence = Presence::Unknown;
  // 0: it is a member; else not any more since it was stopped (1), never came (2) or was lost (3)
  std::uint8_t revoked = 0;
  bool etcd_down = false; // its managed etcd member does not work
  std::int32_t priority = 0;
};

// What the watchdog contributes to warnings.h.
struct ClusterFindings {
  bool no_vip_holder = false;
  bool etcd_is_full = false;
  std::int32_t low_disk_member = -1; // another member; also if its disk is full
  std::int32_t full_disk_member = -1;
  FixedText<400> node_list_difference;
  std::int32_t restarted_member = -1; // it cannot vote yet
};

// Writer: the watchdog.
struct WatchdogWord {
  WatchdogState state = WatchdogState::Joining;
  bool known = false; // the agreed state is known
  bool left = false;  // the others were told that this pgweir stops
  bool wish_accepted = false;
  bool has_address = false;      // or leads, if there is none
  bool alone = false;            // it is one of a pair, and cannot reach the other
  bool other_is_overdue = false; // see ParentWord::overdue
  std::int64_t pause_stamp = 0;  // as stored in etcd
  std::int32_t self = -1;        // of pgpool_node_id
  std::int32_t leader = -1;
  std::int64_t leads_until_ms = 0; // by the monotonic clock; 0: it does not
  std::int64_t serial = 0;         // of the last decision
  std::int64_t known_by_all = 0;   // decisions that are in effect in every pgweir that is there
  std::int32_t lost = -1;          // a promotion in its place was decided, and is not over
  std::int32_t candidate = -1;
  std::uint64_t wish_answered = 0; // number of the last wish that was decided
  FixedText<160> wish_reason;      // why it was refused
  std::array<AgreedNodeState, kMaxNodes> nodes{};
  std::array<PeerDrain, kMaxNodes> drains{};
  std::array<PgweirView, kMaxNodes> pgweirs{};
  SharedSynchronous synchronous;
  ClusterFindings findings;
  ObstacleText leaders_obstacle;
};

struct WatchdogBoard {
  Published<ParentWord> parent;
  Published<WatchdogWord> watchdog;
  // Writer: the parent, at least once a second. By the monotonic clock; 0: never yet.
  std::atomic<std::int64_t> parent_beat_ms{0};
  // For the children, writer: the watchdog. Milliseconds of the monotonic clock behind which
  // `passage` counts and not All; 0: no watchdog is used. So a watchdog that is frozen lets nobody
  // write to a primary that was replaced meanwhile.
  std::atomic<std::int64_t> in_touch_until_ms{0};
  std::atomic<Passage> passage{Passage::All};
  // Writer: the watchdog, and the parent before the start. While it is not 0, the children accept
  // no clients on the VIP and close those that they have: each between two transactions, and at
  // this monotonic time at the latest.
  std::atomic<std::int64_t> vip_closes_at_ms{0};
  NodeRequestDesk to_peers;   // the parent asks, the watchdog answers
  NodeRequestDesk from_peers; // the watchdog asks, the parent answers
};

} // namespace weir::shmem

// What lies in the store, as values and as the text of their keys (JSON). Whoever reaches the store
// may have written it, so every byte is checked. Pure.
//
// The keys, after the prefix:
//   leader         who leads, under the leader's lease. The revision of its creation is the term.
//   released       the last leader has resigned, and has removed the VIP
//   agreed         the state of all nodes, and the last decisions
//   members/N      what member N is, sees and asks for, under its lease
//   left/N         member N was stopped on purpose
//   restarted/N    see Keys::restarted()
//   pause          the stamp of the last PAUSE or RESUME FAILOVER, in decimal
//   synchronous    the text of cluster/synchronous/synchronous_set.h
//   vip_clients/   "all" and "new", each with the text of vip/client_list.h
//
// A release ignores unknown keys and fields but rejects unknown words, so `What` must not grow.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/enum_text.h"
#include "common/etcd/kv.h"
#include "common/shmem/node_request.h"
#include "common/shmem/warnings.h"
#include "watchdog/etcd_names.h"

namespace weir::watchdog {

inline constexpr int kMaxMembers = 128; // pgweirs, as Pgpool-II has it
inline constexpr int kMaxNodes = 128;   // backend nodes
// decisions that are kept: who missed more takes the state as a whole
inline constexpr std::size_t kLogLength = 64;

// What one pgweir's checks say of a backend node. Unknown: no verdict.
enum class Seen : std::uint8_t { Unknown, Up, Down };
BOOST_DESCRIBE_ENUM(Seen, Unknown, Up, Down)

struct NodeSight {
  Seen seen = Seen::Unknown;
  // how often that pgweir has reported the failure: allow_multiple_failover_requests_from_node
  int reports = 1;
  std::string address{}; // host:port in that member's configuration; empty: it has no such node
  bool operator==(const NodeSight&) const = default;
};

// What can be decided.
//   Down, Up          enough pgweirs see it so
//   Detach, Attach    an operator wants it so
//   Promote           `node` takes the place of `other`, which is down
//   Switch            the same at an operator's request, while `other` is up
//   Settle            `node` is the primary now, whichever was to be
//   Fence             `node` may be writable and is not the primary
//   Release           `node`, a replaced primary, follows the new one and may be used again
//   Revoke, Readmit   member `node` no longer counts (`other`: its Membership), or counts again
//   Refuse            the request is not carried out
enum class What : std::uint8_t {
  Down,
  Up,
  Detach,
  Attach,
  Fence,
  Promote,
  Switch,
  Settle,
  Release,
  Revoke,
  Readmit,
  Refuse
};
BOOST_DESCRIBE_ENUM(What, Down, Up, Detach, Attach, Fence, Promote, Switch, Settle, Release, Revoke,
                    Readmit, Refuse)

struct Wish {
  std::string token; // names this wish among all that were ever made; empty: there is none
  What what = What::Refuse;
  int node = -1;
  int other = -1;
  std::string who; // for the log
  bool operator==(const Wish&) const = default;
};

struct Decision {
  std::int64_t serial = 0; // one more than the one before
  What what = What::Refuse;
  int node = -1;
  int other = -1;
  int by = -1;         // the pgweir that has asked for it; -1: what the pgweirs see
  std::string token{}; // of its wish
  std::string why{};   // who has asked, or why it was refused
  Revision term = 0;   // of the leader that decided
  bool operator==(const Decision&) const = default;
};

enum class Membership : std::uint8_t { Member, RevokedShutdown, RevokedNoShow, RevokedLost };
BOOST_DESCRIBE_ENUM(Membership, Member, RevokedShutdown, RevokedNoShow, RevokedLost)

struct AgreedNode {
  bool down = false;
  bool detached = false; // by an operator
  bool fenced = false;   // another was to take its place as the primary
  bool operator==(const AgreedNode&) const = default;
};

struct Agreed {
  std::int64_t serial = 0;           // of the last decision
  std::vector<AgreedNode> nodes;     // those behind its end are as they come
  int lost = -1;                     // a promotion in its place was decided, and is not over
  int candidate = -1;                // who is promoted
  std::map<int, std::string> served; // by pgweir: the token of its last wish that was decided
  std::map<int, Membership> revoked; // pgweirs that do not count
  std::vector<Decision> log;         // the last ones, by serial
  AgreedNode node(int id) const {
    return id >= 0 && static_cast<std::size_t>(id) < nodes.size()
               ? nodes[static_cast<std::size_t>(id)]
               : AgreedNode{};
  }
  bool operator==(const Agreed&) const = default;
};

// See vip_arbiter.h.
struct VipClaim {
  bool held = false;
  std::int64_t ping = 0; // asks the peer to stay off the VIP
  std::int64_t pong = 0; // the peer's ping that this member has granted
  bool operator==(const VipClaim&) const = default;
};

// See command_relay.h.
struct PeerCommand {
  std::string id; // empty: there is none
  int to = -1;    // -1: all members
  shmem::NodeAction action = shmem::NodeAction::SignalPeers;
  int node = -1;
  int timeout = 0;
  std::string who;
  bool is_forced = false;
  bool operator==(const PeerCommand&) const = default;
};
struct PeerReply {
  std::string id;
  bool accepted = false;
  std::string text;
  bool operator==(const PeerReply&) const = default;
};

// See own_drains() in cluster_state.h.
struct NodeDrain {
  int node = 0;
  std::int64_t stamp = 0;
  bool idle = false;
  bool operator==(const NodeDrain&) const = default;
};

// Of the member records of releases since 0.10.0. See old_member_refusal() for a lower one.
inline constexpr int kMemberFormat = 3;
inline constexpr std::size_t kMaxBackendPids = 8192;

struct MemberRecord {
  std::string name;       // for people
  std::string host;       // hostnameN
  int port = 0;           // pgpool_portN
  int wd_port = 0;        // wd_portN
  int priority = 1;       // wd_priority
  bool stands = true;     // it would lead; not so while it is being stopped
  bool reached = true;    // its machine has a network beside the store's: surroundings.h
  int primary = -1;       // the node that it takes for the primary
  std::int64_t knows = 0; // serial of the last decision that is in effect there
  std::vector<NodeSight> nodes;
  Wish wish;
  int format = kMemberFormat;
  bool pair = false;      // it follows the rules of a pair
  bool etcd_works = true; // its managed etcd member, if it has one
  VipClaim vip;
  std::vector<std::int32_t> backend_pids; // of the VIP holder's connections to the primary
  PeerCommand command;
  std::vector<PeerReply> replies;
  std::vector<NodeDrain> drains;         // of the nodes that were ever drained
  bool overdue = false;                  // see shmem::ParentWord
  std::int64_t synchronous_version = -1; // see shmem::SynchronousOffer
  bool overrules_synchronous = false;
  bool vip_is_set = false; // `vip.held` is only the right to set it
  int successor = -1;      // that an operator has named, during a handover
  shmem::DiskSpace disk = shmem::DiskSpace::Enough;
  std::int64_t stretch_ms = 0; // LeaseTimes::stretch()
  std::string obstacle;        // see shmem::ObstacleText
  Seen sees(int node) const {
    return node >= 0 && static_cast<std::size_t>(node) < nodes.size()
               ? nodes[static_cast<std::size_t>(node)].seen
               : Seen::Unknown;
  }
  bool operator==(const MemberRecord&) const = default;
};

struct LeaderRecord {
  int member = -1;
  // the leader before had given up its address: nobody needs to wait for its end
  bool clean = false;
  bool operator==(const LeaderRecord&) const = default;
};

// The text as a record stores it: cut, and in printable ASCII.
std::string short_text(std::string_view text);

// Nothing: no such value can have been written by a pgweir that we understand.
std::string to_text(const Agreed& agreed);
std::string to_text(const MemberRecord& member);
std::string to_text(const LeaderRecord& leader);
std::optional<Agreed> agreed_in(std::string_view text);
std::optional<MemberRecord> member_in(std::string_view text);
std::optional<LeaderRecord> leader_in(std::string_view text);

struct Keys {
  std::string prefix;
  int members = 0; // pgweirs that there may be: ids from 0. Others do not count
  // All keys but those of the VIP's clients, which are large and change often.
  KeyRange state() const { return {prefix, prefix + "v"}; }
  std::string vip_clients() const { return prefix + "vip_clients/"; }
  std::string leader() const { return prefix + "leader"; }
  std::string released() const { return prefix + "released"; }
  std::string agreed() const { return prefix + "agreed"; }
  std::string pause() const { return prefix + "pause"; }
  std::string synchronous() const { return prefix + "synchronous"; }
  std::string member(int id) const { return prefix + "members/" + std::to_string(id); }
  // A member waits for its earlier registration to expire. Only the status uses this key.
  std::string restarted(int id) const { return prefix + "restarted/" + std::to_string(id); }
  std::string left(int id) const { return prefix + "left/" + std::to_string(id); }
};

} // namespace weir::watchdog

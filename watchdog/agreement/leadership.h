// Who leads. Leadership is a key in the store under the leader's lease, but a leader trusts no
// clock of others: it acts only until its own lease ends, which is counted from when it *sent* the
// last request that the store has acknowledged. The store counts from when it got it, so it gives
// the key to nobody before. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "common/base/clock.h"
#include "common/base/enum_text.h"
#include "common/shmem/watchdog_board.h"
#include "watchdog/agreement/cluster_state.h"

namespace weir::watchdog {

using shmem::WatchdogState;

inline constexpr Milliseconds kLongestStretch{3'600'000};

struct LeaseTimes {
  Milliseconds ttl{3000}; // the shortest lease, from which all rights are derived
  Milliseconds keep{500}; // between two requests to prolong it
  // our lease is shorter by that: clocks run differently, and what was begun takes time
  Milliseconds margin{750};
  // The VIP may be renewed this long after an answered keep-alive was sent. With address_life it is
  // below ttl, so the VIP is gone when the leader's key expires.
  Milliseconds renewal_window{400};
  // after its last renewal the kernel has taken the address away by then
  Milliseconds address_life{2500};
  Milliseconds turn{700}; // who stands behind another in the line for the key gives it that time
  Milliseconds grace{0};  // what wd_heartbeat_deadtime adds to ttl

  // A silent member counts as lost after this time. It is the lease that the store is asked for.
  Milliseconds deadtime() const { return ttl + grace; }
  // A member waits this much longer for another's rights to end. Its own rights to lead, write and
  // renew the VIP grow only by the least stretch of all members, so different values cannot
  // overlap. It is half of the grace, because a takeover in a pair takes two stretches.
  Milliseconds stretch() const { return std::min(grace / 2, kLongestStretch); }
  // For each answer of etcd. A second request fits into a stretched right.
  Milliseconds patience() const { return Milliseconds(1000) + stretch() / 2; }
};

// Until when a lease may be acted on that was SENT for then and acknowledged, with the TTL that the
// store gave. The caller adds the members' common stretch.
Monotonic lease_end(Monotonic sent, Milliseconds ttl, const LeaseTimes& times);

// How long a new leader waits for its predecessor's VIP to expire. CLEAN: the predecessor had
// removed it.
Milliseconds address_wait(bool clean, const LeaseTimes& times);

// How many present members should rather lead than SELF. A member is preferred if, in this order,
// it is not being stopped, has a network, sees the primary, holds the VIP, was named in a handover,
// has a higher wd_priority, or has a lower id.
int rank(const ClusterState& state, int self);

struct LeadershipFacts {
  Monotonic now;
  Monotonic lease_until; // of ours; {}: there is none
  LeaseId lease = 0;
  // when the last request was sent that the store answered with all keys; {}: never
  Monotonic heard;
  std::optional<Monotonic> free_since; // when it was first seen that nobody leads
  bool leaving = false;                // this pgweir is being stopped
  bool address_is_free = true;         // it is not in use here
  // the last term that this pgweir has begun to end: it must not act in it again
  Revision given_up = 0;
  bool steps_aside = false; // for an operator's handover, or for a member that is too old
  Monotonic blind_since{};  // see is_blind()
};

// Why the leader gives up the address, and then the key.
enum class Resignation : std::uint8_t {
  None,
  Stop,
  Handover,
  Blind,
  Unfit,         // it cannot serve clients: MemberRecord::reached
  HeldElsewhere, // another member has kept the VIP without a quorum
  Begun          // the first reason may have passed since
};

enum class LeadershipAct : std::uint8_t {
  None,
  Campaign, // ask for the key
  Release   // give it back: the address is not in use here any more
};
BOOST_DESCRIBE_ENUM(LeadershipAct, None, Campaign, Release)

struct LeadershipStep {
  WatchdogState state = WatchdogState::Joining;
  LeadershipAct act = LeadershipAct::None;
  Resignation resign = Resignation::None;
  bool operator==(const LeadershipStep&) const = default;
};

LeadershipStep step(const ClusterState& state, int self, const LeadershipFacts& facts,
                    const LeaseTimes& times);

Transaction campaign(const Keys& keys, const ClusterState& state, int self, LeaseId lease);
// CLEAN: leaves word that nobody needs to wait for the address. Not so if SELF was still waiting
// for the end of the one before.
Transaction release(const Keys& keys, Revision term, int self, bool clean);

} // namespace weir::watchdog

// Decides whether this member may renew the VIP. Does no I/O, so the simulation runs it as it is.
//
// Every right to renew is short, and is counted from when an answered request was sent. A successor
// waits until the last right of its predecessor, and then the address itself, have expired.
//
//   with a majority  The etcd leader renews after each keep-alive. While etcd is down everywhere,
//                    the holder of an advisory lock on the primary renews after each heartbeat.
//   in a pair        The holder of that lock renews, with or without a quorum. An etcd leader
//                    without the lock writes a ping to its record. The peer grants it with a pong
//                    and stays off the VIP for a while. This keeps the VIP up without a primary.
//
// wd_heartbeat_deadtime lengthens the rights and the waits: see LeaseTimes::stretch().
#pragma once

#include <cstdint>

#include "watchdog/agreement/participant.h"

namespace weir::watchdog {

// The lock's session sends a heartbeat this often, and the server ends it after this much silence.
inline constexpr Milliseconds kLockHeartbeat{100};
inline constexpr Milliseconds kLockIdleTimeout{400};
// An answered heartbeat allows renewals for this long after it was sent.
inline constexpr Milliseconds kLockWindow{300};
// For how long a member may act on the knowledge that no member reaches etcd.
inline constexpr Milliseconds kStoreDownValid{800};

struct LockHeartbeat {
  int node = -1;
  int session = 0; // the server's process id
  bool held = false;
  Monotonic sent{};
};

struct VipFacts {
  Monotonic now{};
  int primary = -1;    // -1: none can be used
  bool fit = true;     // this machine can serve clients
  bool in_use = false; // the VIP may still be on this machine
  // As of this time etcd was down everywhere; {}: it was not.
  Monotonic store_down{};
  // As Participant reports them.
  bool leads = false;
  bool yields = false;
  Monotonic address_until{};
  Monotonic heard{};
  Monotonic contact{};
  Milliseconds stretch{0};
};
// Fills in the fields that come from `participant`.
VipFacts with_standing(VipFacts facts, const Participant& participant);

class VipArbiter {
public:
  // `first_ping` must differ from the pings of this member's earlier runs.
  VipArbiter(int self, bool pair, const LeaseTimes& times, std::int64_t first_ping);

  // Call at least every 200 ms, and whenever a fact has changed.
  void update(const ClusterState& cluster, const VipFacts& facts);
  void on_heartbeat(const LockHeartbeat& heartbeat, Monotonic now);

  // The node on which to take the lock; -1: close the session.
  int lock_node() const { return lock_node_; }
  Milliseconds lock_timeout() const { return kLockIdleTimeout + stretch_; }
  // False: remove the VIP. True: keep it, but renew it only before renew_until().
  bool holds() const { return renew_until_ != Monotonic{}; }
  Monotonic renew_until() const { return renew_until_; }
  const VipClaim& claim() const { return claim_; }

  // Time that this process has been seen running. A freeze or a clock jump shortens no wait.
  using Uptime = Monotonic::duration;
  // For an upgrade. The next process takes the lock again, as after a lost session.
  struct Saved {
    Uptime uptime{};
    Monotonic contact{};
    Monotonic renew_until{};
    Uptime quiet_until{};
    std::int32_t lock_node = -1;
    std::int32_t primary = -1;
    Uptime primary_known_at{};
    std::int32_t session = 0;
    Monotonic confirmed{};
    Uptime ready_at{};
    bool established = false;
    Uptime contend_at{};
    std::int64_t pong = 0;
    Monotonic granted_until{};
  };
  Saved saved() const;
  void restore(const Saved& saved);

private:
  void advance(Monotonic now);
  void update_majority(const VipFacts& facts);
  void update_pair(const ClusterState& cluster, const VipFacts& facts);
  void follow_peer(const MemberRecord& peer, bool peer_leads, const VipFacts& facts);
  void ping();
  void contend(int node);
  void allow(Monotonic until);
  void give_up();
  Milliseconds lock_window() const { return kLockWindow + stretch_; }
  Milliseconds takeover_wait() const {
    return kLockWindow + times_.stretch() + times_.address_life;
  }
  Monotonic lock_until() const;

  const int self_;
  const bool pair_;
  const LeaseTimes times_;
  Monotonic now_{};
  Uptime uptime_{};
  Monotonic heard_{};
  Monotonic contact_{};
  bool led_ = false;        // at the last update
  Milliseconds stretch_{0}; // of this member's rights
  Monotonic renew_until_{};
  Uptime quiet_until_; // another member may have a right that this one knows nothing of

  int lock_node_ = -1;
  int primary_ = -1;          // the last one
  Uptime primary_known_at_{}; // to all members
  int session_ = 0;           // that holds it; 0: none
  Monotonic confirmed_{};
  Uptime ready_at_{};
  bool established_ = false; // the wait for the previous holder is over
  Uptime contend_at_{};

  VipClaim claim_;
  std::int64_t next_ping_;
  Monotonic pinged_{};
  Monotonic granted_until_{};
};

} // namespace weir::watchdog

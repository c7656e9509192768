#include "watchdog/vip/vip_arbiter.h"

#include <algorithm>
#include <utility>

namespace weir::watchdog {
namespace {

constexpr Milliseconds kLongestUpdate{200};
constexpr Milliseconds kClockSlack{100};
// The VIP is removed this long after the last right has ended, shortly before the kernel would.
constexpr Milliseconds kLinger{1850};
constexpr Milliseconds kPingEvery{400};
constexpr Milliseconds kPongValid{1500};
constexpr Milliseconds kLeaveLockFree{1000};
// No member can have taken the VIP by the lock during a shorter silence of etcd.
constexpr Milliseconds kShortestOutage{2000};
// A leader that goes by etcd alone was last read up to 1 s ago, and its own etcd acknowledges
// keep-alives for up to 1 s after losing the quorum.
constexpr Milliseconds kLeaderUnseen{2000};

} // namespace

VipFacts with_standing(VipFacts facts, const Participant& participant) {
  facts.leads = participant.leads();
  facts.yields = participant.yields();
  facts.address_until = participant.address_until();
  facts.heard = participant.heard();
  facts.contact = participant.contact();
  facts.stretch = participant.stretch();
  return facts;
}

VipArbiter::VipArbiter(int self, bool pair, const LeaseTimes& times, std::int64_t first_ping)
    : self_(self), pair_(pair), times_(times),
      // The previous run may have granted a ping just before it ended.
      quiet_until_(kPongValid + (pair ? times.stretch() : Milliseconds::zero()) +
                   times.address_life + kClockSlack),
      next_ping_(first_ping) {}

VipArbiter::Saved VipArbiter::saved() const {
  return {uptime_,      contact_,          renew_until_, quiet_until_,  lock_node_,
          primary_,     primary_known_at_, session_,     confirmed_,    ready_at_,
          established_, contend_at_,       claim_.pong,  granted_until_};
}

void VipArbiter::restore(const Saved& saved) {
  uptime_ = saved.uptime;
  contact_ = saved.contact;
  renew_until_ = saved.renew_until;
  quiet_until_ = saved.quiet_until;
  lock_node_ = saved.lock_node;
  primary_ = saved.primary;
  primary_known_at_ = saved.primary_known_at;
  session_ = saved.session;
  confirmed_ = saved.confirmed;
  ready_at_ = saved.ready_at;
  established_ = saved.established;
  contend_at_ = saved.contend_at;
  claim_.pong = saved.pong;
  granted_until_ = saved.granted_until;
}

void VipArbiter::update(const ClusterState& cluster, const VipFacts& facts) {
  advance(facts.now);
  stretch_ = facts.stretch;
  if (facts.primary >= 0 && facts.primary != primary_) {
    // Another member may notice the change later, and go on with the lock on the old primary.
    if (primary_ >= 0) primary_known_at_ = uptime_ + takeover_wait();
    primary_ = facts.primary;
    established_ = false;
  }
  if (facts.yields || (holds() && now_ > renew_until_ + kLinger)) give_up();
  pair_ ? update_pair(cluster, facts) : update_majority(facts);
  heard_ = facts.heard;
  contact_ = facts.contact;
  claim_.held = holds();
}

void VipArbiter::advance(Monotonic now) {
  if (now_ != Monotonic{}) uptime_ += std::min<Uptime>(now - now_, kLongestUpdate);
  now_ = now;
}

void VipArbiter::update_majority(const VipFacts& facts) {
  if (now_ - contact_ > kShortestOutage + stretch_)
    quiet_until_ = uptime_ + kStoreDownValid + times_.address_life + kClockSlack;
  // A lease that etcd has revoked or lost ends before the right that was derived from it.
  if (std::exchange(led_, facts.leads) && !facts.leads) renew_until_ = std::min(renew_until_, now_);
  const Monotonic down_until = facts.store_down + kStoreDownValid;
  const bool outage = facts.store_down != Monotonic{} && now_ < down_until && facts.fit;
  contend(!facts.yields && (facts.leads || outage || holds()) ? facts.primary : -1);
  if (uptime_ >= quiet_until_ || now_ < lock_until()) allow(facts.address_until);
  if (outage) allow(std::min(lock_until(), down_until));
}

void VipArbiter::update_pair(const ClusterState& cluster, const VipFacts& facts) {
  const Member* peer = cluster.member(1 - self_);
  if (peer != nullptr)
    follow_peer(peer->record, cluster.leader && cluster.leader->member == 1 - self_, facts);
  const bool wanted = !facts.yields && (facts.leads || facts.fit);
  if (!wanted) give_up();
  contend(wanted && uptime_ >= contend_at_ ? facts.primary : -1);
  if (now_ < granted_until_) {
    // The peer has confirmed that it is off the VIP, so there is nothing to wait for.
    quiet_until_ = {};
    established_ = established_ || (session_ != 0 && now_ < confirmed_ + lock_window());
  }
  allow(granted_until_);
  if (uptime_ >= quiet_until_) allow(lock_until());
  const bool locked = now_ < lock_until() && uptime_ >= quiet_until_;
  if (wanted && facts.leads && !locked && peer != nullptr && peer->record.pair) ping();
}

void VipArbiter::follow_peer(const MemberRecord& peer, bool peer_leads, const VipFacts& facts) {
  const auto stay_off = [this](Milliseconds renewals) {
    give_up();
    quiet_until_ = std::max(quiet_until_, uptime_ + renewals + times_.address_life + kClockSlack);
    contend_at_ = uptime_ + kLeaveLockFree;
  };
  if (!peer.pair) { // by its configuration, it goes by etcd alone
    if (peer_leads && facts.heard != heard_) stay_off(kLeaderUnseen + times_.ttl - times_.margin);
    granted_until_ = std::max(granted_until_, facts.address_until);
    return;
  }
  if (claim_.ping != 0 && peer.vip.pong == claim_.ping)
    granted_until_ = pinged_ + kPongValid + stretch_;
  // The kernel may still have the VIP of this member's previous run.
  const bool off = !holds() && !facts.in_use && uptime_ >= times_.address_life;
  if (!off || !peer_leads || peer.vip.ping == 0 || peer.vip.ping == claim_.pong) return;
  claim_.pong = peer.vip.ping;
  stay_off(kPongValid + times_.stretch());
}

// An unanswered ping stays in the record for as long as its answer would be of use.
void VipArbiter::ping() {
  const Milliseconds valid = kPongValid + stretch_;
  const bool answered = granted_until_ == pinged_ + valid;
  if (claim_.ping != 0 && now_ - pinged_ < (answered ? kPingEvery : valid)) return;
  claim_.ping = next_ping_++;
  pinged_ = now_;
}

void VipArbiter::contend(int node) {
  if (node == lock_node_) return;
  lock_node_ = node;
  session_ = 0;
  // A primary that was in doubt for a moment is no reason to wait again; see on_heartbeat().
  established_ = established_ && holds();
}

void VipArbiter::on_heartbeat(const LockHeartbeat& heartbeat, Monotonic now) {
  advance(now);
  if (heartbeat.node != lock_node_) return;
  if (!heartbeat.held) {
    session_ = 0;
    return;
  }
  // The lock was lost and is back before anybody else can have waited long enough.
  const bool regained =
      established_ && now - confirmed_ < lock_window() + times_.address_life - 3 * kClockSlack;
  if (heartbeat.session != session_ && !regained) {
    ready_at_ = std::max(uptime_, primary_known_at_) + takeover_wait();
    established_ = false;
  }
  session_ = heartbeat.session;
  confirmed_ = heartbeat.sent;
  established_ = established_ || uptime_ - (now - heartbeat.sent) >= ready_at_;
}

Monotonic VipArbiter::lock_until() const {
  return established_ && session_ != 0 ? confirmed_ + lock_window() : Monotonic{};
}

void VipArbiter::allow(Monotonic until) {
  if (until > now_) renew_until_ = std::max(renew_until_, until);
}

void VipArbiter::give_up() {
  renew_until_ = granted_until_ = {};
  claim_.ping = 0;
  session_ = 0;
  established_ = false;
}

} // namespace weir::watchdog

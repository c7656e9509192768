// One pgweir among those that act as one: keeps its lease, its record and its picture of the
// others, stands for leader, decides when it leads, and hands every decision to its owner once and
// in order. It does what the pure parts say; the store is all that it talks to, and the clock is
// handed in, so that the simulation runs this very code.
//
// Its requests are a constant load: a lease is prolonged every half second and all keys are read
// every second, however much traffic there is. Only a change costs more.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/etcd/kv.h"
#include "common/etcd/lease.h"
#include "watchdog/agreement/agreement.h"
#include "watchdog/agreement/cluster_state.h"
#include "watchdog/agreement/leadership.h"
#include "watchdog/agreement/membership.h"

namespace weir::watchdog {

struct ParticipantSettings {
  int self = 0; // of pgpool_node_id
  Keys keys;
  MemberRecord record;  // what does not change: name, host, ports, priority
  std::string instance; // different at each start, for the names of wishes
  AgreementRules agreement;
  MembershipRules membership;
  LeaseTimes times;
};

class Participant {
public:
  struct Owner {
    // A clock that also runs while the machine is suspended. Asked anew whenever it matters: a
    // moment ago may be long past.
    std::function<Monotonic()> now;
    // Each decision once, by serial.
    std::function<void(const Decision&)> decided;
    // The first picture, or more was missed than is still told: this is the state, whatever was
    // before.
    std::function<void(const Agreed&)> replaced;
    // For the log.
    std::function<void(const std::string&)> say;
    // Optional: cluster() was read again, or the lease was renewed.
    std::function<void()> refreshed{};
  };

  Participant(Kv& kv, ParticipantSettings settings, Owner owner);

  // For an upgrade, so that the others see no change. Restore it before the first tick().
  struct Standing {
    LeaseId lease = 0;
    Monotonic lease_until{};
    Monotonic acknowledged{};
    Revision term = 0;
    Revision given_up = 0;
    Milliseconds address_wait{0};
    Milliseconds absent_holder_wait{0};
  };
  Standing standing() const {
    return {lease_.id(), lease_until_,  acknowledged_,      term_,
            given_up_,   address_wait_, absent_holder_wait_};
  }
  void restore(const Standing& standing);

  // Often, and whenever something has changed.
  void tick();

  // What this pgweir's health sees, and which node it takes for the primary.
  void see(std::vector<NodeSight> nodes, int primary);
  // Whether this machine has a network; one without leads only where nobody has.
  // `why_not` is for the log, and must outlive this object.
  void reached(bool reached, std::string_view why_not = {}) {
    own_.reached = reached;
    if (!reached) unfit_ = why_not;
  }
  // All decisions up to SERIAL are in effect in this pgweir.
  void applied(std::int64_t serial) { own_.knows = serial; }
  // These are published in this member's record.
  void claim(const VipClaim& vip) { own_.vip = vip; }
  void list_backends(std::vector<std::int32_t> pids) { own_.backend_pids = std::move(pids); }
  void list_drains(std::vector<NodeDrain> drains) { own_.drains = std::move(drains); }
  void report_overdue(bool overdue) { own_.overdue = overdue; }
  void relay(PeerCommand command, std::vector<PeerReply> replies);
  void etcd_works(bool works) { own_.etcd_works = works; }
  void vip_is_set(bool is_set) { own_.vip_is_set = is_set; }
  void report_obstacle(std::string_view text) { own_.obstacle = short_text(text); }
  void disk_space(shmem::DiskSpace space) { own_.disk = space; }
  // Stores the stamp of PAUSE or RESUME FAILOVER unless etcd has a later one.
  void pause(std::int64_t stamp) { pause_stamp_ = stamp; }
  void offer(const shmem::SynchronousOffer& synchronous) { synchronous_ = synchronous; }
  // Asks the leader, whoever that is, to decide. The decision has the token that is returned; one
  // that nobody has made WITHIN is not asked for any more, but may have been made all the same.
  std::string ask(Wish wish, Milliseconds within);
  // That wish is still waited for.
  bool asks(const std::string& token) const;

  // A planned stop begins: leadership is handed over once the address is gone. Clients may go on
  // here.
  void hand_over() { leaving_ = true; }
  // The same for an operator's handover, until stand_again(). `successor` may be -1.
  void step_aside(int successor) { successor_ = successor; }
  void stand_again() { successor_.reset(); }
  // It ends: nobody uses this pgweir any more, and the others are told. left(): they were.
  void leave() { leaving_ = farewell_ = true; }
  bool left() const { return left_; }
  // Behind left(): it takes part again.
  void come_back();
  // Whether the address is, or may be, in use here. As long as it is nobody else gets the key by
  // our doing.
  void use_address(bool used) { address_is_used_ = used; }

  // The member to report as the leader, or -1. The leader's key outlives a killed process, and does
  // not make the restarted one the leader.
  int leader() const;
  // To be asked right before anything is done that only the leader may do.
  bool leads() const;
  bool may_hold_address() const;
  // Until when the lease allows renewing the VIP; {}: it does not.
  Monotonic address_until() const;
  // What is added to this member's rights: the least LeaseTimes::stretch() that it knows of.
  Milliseconds stretch() const;
  // It is stopping or resigning, and must remove the VIP.
  bool yields() const { return leaving_ || steps_aside() || step_.resign != Resignation::None; }
  // For the log: why it yields, or why it has lost the lead otherwise.
  std::string_view why_it_yields() const;
  // When the last answered read was sent; contact() counts keep-alives too. {}: never.
  Monotonic heard() const { return heard_; }
  Monotonic contact() const { return std::max(heard_, acknowledged_); }
  // Until when that is true if nothing is heard any more; {}: it is not.
  Monotonic leads_until() const;
  // Until when this pgweir would be told, or waited for, before another server takes the primary's
  // place. Behind that moment it must not let anybody write. {}: it is not.
  Monotonic in_touch_until() const;
  WatchdogState state() const { return step_.state; }
  bool has_quorum() const;
  // There has been no quorum for the deadtime, or never one.
  bool has_lost_quorum() const;
  const ClusterState& cluster() const { return cluster_; }
  const ParticipantSettings& settings() const { return settings_; }

private:
  struct Asked {
    Wish wish;
    Monotonic until;
  };

  // Others have seen a node up that is down for this one.
  struct Dissent {
    Monotonic since{};
    Monotonic until{};
  };

  // Of any member, including the life of its address.
  Milliseconds longest_right() const { return settings_.times.ttl + settings_.times.stretch(); }
  bool steps_aside() const { return successor_ || old_member_wait_ > Milliseconds::zero(); }
  // No predecessor can still have the address.
  bool has_waited() const {
    return std::max(address_wait_, absent_holder_wait_) <= Milliseconds::zero();
  }
  void outlive_store(Monotonic now);
  void note_dissent(Monotonic now);
  bool was_outvoted(const Decision& decision, Monotonic now) const;
  void keep_lease(Monotonic now);
  void look(Monotonic now);
  void take_picture(const RangeAnswer& answer, Monotonic sent);
  void settle_wishes(Monotonic now);
  void deliver();
  void look_at_leadership(Monotonic now);
  void write(Monotonic now);
  std::optional<Transaction> next_write(Monotonic now);
  std::optional<Transaction> farewell(Monotonic now);
  std::optional<Transaction> own_record();
  std::optional<Transaction> decision(Monotonic now);
  void watch();
  void wait_for_address(Monotonic now);
  void say(const std::string& text);
  MemberRecord record() const;

  Kv& kv_;
  const ParticipantSettings settings_;
  const Owner owner_;

  Lease lease_;
  Monotonic lease_until_{};
  Monotonic acknowledged_{};  // when the last answered request for the lease was sent
  std::string lease_refusal_; // the reason that was logged last

  Monotonic started_at_{};
  std::map<int, Milliseconds> stretches_; // as each member last published it, even if it has left

  ClusterState cluster_;
  Monotonic heard_{};                  // when the picture was asked for
  Monotonic read_at_{};                // not before, one is asked for again
  std::optional<Monotonic> went_back_; // since when the store is older than the picture
  bool reading_ = false;
  bool answered_ = true; // the last time
  bool stale_ = true;    // something has changed since the picture was asked for
  std::unique_ptr<Watch> watch_;

  Monotonic write_at_{}; // not before, something is written again
  // one at a time, and then a new picture: what came of it is told by that alone
  bool writing_ = false;
  std::string write_refusal_; // the last one that was logged
  LeadershipStep step_;
  std::optional<Monotonic> free_since_;
  Revision term_ = 0; // 0: the key is not ours
  Revision given_up_ = 0;
  Milliseconds address_wait_{0}; // left of it
  Milliseconds absent_holder_wait_{0};
  // Runs once a member that is too old has gone. Its VIP can outlive its lease, by less than `ttl`.
  Milliseconds old_member_wait_{0};
  Monotonic waited_{}; // up to then
  Monotonic blind_since_{};
  Resignation resignation_ = Resignation::None; // the first reason in this term
  std::string_view unfit_;
  std::optional<int> successor_;
  std::optional<Monotonic> said_farewell_;
  bool address_is_used_ = false;
  bool leaving_ = false;
  bool farewell_ = false;
  bool left_ = false;

  MemberRecord own_;             // the fields that the owner sets
  std::vector<Dissent> dissent_; // by node
  std::int64_t pause_stamp_ = 0;
  shmem::SynchronousOffer synchronous_;
  std::deque<Asked> wishes_;
  std::uint64_t wish_count_ = 0;
  Agreed agreed_; // as it was delivered
  bool delivered_ = false;
  Roster roster_;
  MemberRecord record_; // as it was last made a text
  std::string record_text_;
  std::string said_;
};

} // namespace weir::watchdog

#include "watchdog/agreement/leadership.h"

#include <algorithm>
#include <tuple>

#include "watchdog/agreement/agreement.h"

namespace weir::watchdog {
namespace {

// Clocks that run differently by so much have been allowed for.
constexpr Milliseconds kSlack{100};
// The members' checks notice a change of the primary at different times. When it returns, this
// member's check may be waiting out its connect_timeout, and no client is served there yet.
constexpr Milliseconds kBlindPatience{3000};
constexpr Milliseconds kReturnPatience{12000};

bool stays_blind(const ClusterState& state, int self, const LeadershipFacts& facts) {
  if (!is_blind(state, self)) return false;
  const int primary = state.member(self)->record.primary;
  if (primary < 0) return true; // no check of its own will tell it which server was lost
  const bool returns = state.agreed.node(primary).down;
  return facts.now - facts.blind_since >= (returns ? kReturnPatience : kBlindPatience);
}

// For the member that has the key.
Resignation resignation(const ClusterState& state, int self, const LeadershipFacts& facts) {
  if (facts.leaving) return Resignation::Stop;
  if (facts.steps_aside) return Resignation::Handover;
  if (state.leader->term == facts.given_up) return Resignation::Begun;
  if (facts.now >= facts.lease_until || rank(state, self) == 0) return Resignation::None;
  const Member* const me = state.member(self);
  if (me != nullptr && !me->record.reached) return Resignation::Unfit;
  if (stays_blind(state, self, facts)) return Resignation::Blind;
  // A member that kept the VIP without a quorum gets the lead, so that its clients stay connected.
  const bool held_elsewhere = std::ranges::any_of(state.members, [&](const auto& one) {
    const MemberRecord& other = one.second.record;
    const bool may_lead = other.stands && other.reached && !is_blind(state, one.first);
    return one.first != self && other.vip.held && may_lead;
  });
  return facts.address_is_free && held_elsewhere ? Resignation::HeldElsewhere : Resignation::None;
}

} // namespace

Monotonic lease_end(Monotonic sent, Milliseconds ttl, const LeaseTimes& times) {
  return sent + ttl - times.grace - times.margin;
}

Milliseconds address_wait(bool clean, const LeaseTimes& times) {
  if (clean) return Milliseconds::zero();
  return std::max(Milliseconds::zero(),
                  times.renewal_window + times.address_life + kSlack - times.ttl);
}

int rank(const ClusterState& state, int self) {
  const auto place = [&](int id) {
    const Member* member = state.member(id);
    if (member == nullptr) return std::tuple(true, true, true, true, true, std::int64_t{0}, id);
    const bool is_named = std::ranges::any_of(
        state.members, [id](const auto& one) { return one.second.record.successor == id; });
    return std::tuple(!member->record.stands, !member->record.reached, is_blind(state, id),
                      !member->record.vip.held, !is_named, -std::int64_t{member->record.priority},
                      id);
  };
  const auto mine = place(self);
  return static_cast<int>(
      std::count_if(state.members.begin(), state.members.end(),
                    [&](const auto& one) { return one.first != self && place(one.first) < mine; }));
}

LeadershipStep step(const ClusterState& state, int self, const LeadershipFacts& facts,
                    const LeaseTimes& times) {
  LeadershipStep step;
  const bool ours = state.leader && facts.lease != 0 && state.leader->lease == facts.lease;
  const bool holds = facts.now < facts.lease_until;
  if (ours) step.resign = resignation(state, self, facts);
  const bool resigns = step.resign != Resignation::None;
  if (resigns && facts.address_is_free) step.act = LeadershipAct::Release;
  if (facts.leaving) {
    step.state = WatchdogState::Leaving;
  } else if (facts.heard == Monotonic{}) {
    step.state = WatchdogState::Joining;
  } else if (ours && holds && !resigns) {
    step.state = WatchdogState::Leader;
  } else {
    step.state = facts.now - facts.heard > times.deadtime() ? WatchdogState::NoQuorum
                                                            : WatchdogState::Follower;
  }
  const bool may_stand = step.state == WatchdogState::Follower && holds && !state.leader &&
                         state.member(self) != nullptr && facts.free_since;
  if (may_stand && !facts.steps_aside &&
      facts.now - *facts.free_since >= rank(state, self) * times.turn)
    step.act = LeadershipAct::Campaign;
  return step;
}

Transaction campaign(const Keys& keys, const ClusterState& state, int self, LeaseId lease) {
  Transaction transaction;
  transaction.compares.push_back({keys.leader(), Compare::What::Created, 0});
  transaction.compares.push_back({keys.released(), Compare::What::Modified, state.released});
  transaction.puts.push_back(
      {keys.leader(), to_text(LeaderRecord{self, state.released != 0}), lease});
  if (state.released != 0) transaction.deletes.push_back({keys.released(), {}});
  return transaction;
}

Transaction release(const Keys& keys, Revision term, int self, bool clean) {
  Transaction transaction;
  transaction.compares.push_back({keys.leader(), Compare::What::Created, term});
  transaction.deletes.push_back({keys.leader(), {}});
  if (clean) transaction.puts.push_back({keys.released(), std::to_string(self), 0});
  return transaction;
}

} // namespace weir::watchdog

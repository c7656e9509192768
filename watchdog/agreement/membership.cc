#include "watchdog/agreement/membership.h"

namespace weir::watchdog {

Membership membership_of(const Absence& absence, const MembershipRules& rules) {
  if (absence.left) return rules.remove_shutdown ? Membership::RevokedShutdown : Membership::Member;
  const Milliseconds limit = absence.seen ? rules.remove_lost : rules.remove_no_show;
  if (limit == Milliseconds::zero() || absence.length < limit) return Membership::Member;
  return absence.seen ? Membership::RevokedLost : Membership::RevokedNoShow;
}

std::optional<Decision> Roster::look(const ClusterState& state, int configured,
                                     const MembershipRules& rules, Monotonic now) {
  std::optional<Decision> found;
  for (int id = 0; id < configured; ++id) {
    Known& known = known_[id];
    const bool is_revoked = state.agreed.revoked.contains(id);
    if (state.member(id) != nullptr) {
      known = {std::nullopt, true};
      if (!found && is_revoked) found = Decision{.what = What::Readmit, .node = id};
      continue;
    }
    if (!known.away_since) known.away_since = now;
    const auto length = std::chrono::duration_cast<Milliseconds>(now - *known.away_since);
    const Membership is = membership_of({length, known.seen, state.left.contains(id)}, rules);
    if (!found && !is_revoked && is != Membership::Member)
      found = Decision{.what = What::Revoke, .node = id, .other = static_cast<int>(is)};
  }
  return found;
}

} // namespace weir::watchdog

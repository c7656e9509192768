#include "watchdog/agreement/agreement.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "watchdog/agreement/member_checks.h"

namespace weir::watchdog {
namespace {

int majority(int voters) {
  return voters / 2 + 1;
}

int nodes_seen(const ClusterState& state) {
  std::size_t count = state.agreed.nodes.size();
  for (const auto& [id, member] : state.members)
    count = std::max(count, member.record.nodes.size());
  return static_cast<int>(count);
}

// Promotions are the leader's own: nobody else may run them.
bool is_for_leaders(What what) {
  return what == What::Fence || what == What::Promote || what == What::Switch ||
         what == What::Settle || what == What::Release;
}

bool lacks_peer(const ClusterState& state, const AgreementRules& rules) {
  return rules.pair && state.members.size() < 2;
}

// Why the wish of member `by` cannot be granted. Empty if it can.
std::string wish_obstacle(const ClusterState& state, int by, int self, const Wish& wish,
                          const AgreementRules& rules) {
  if (!is_for_leaders(wish.what) && wish.what != What::Detach && wish.what != What::Attach)
    return "a member cannot request this kind of decision";
  if (is_for_leaders(wish.what) && by != self)
    return "the member that requested it is no longer the leader";
  if (wish.node < 0) return "there is no such node";
  if (wish.what != What::Promote && wish.what != What::Switch) return {};
  if (lacks_peer(state, rules)) return "the other member of the pair is absent";
  if (wish.what == What::Promote && !state.agreed.node(wish.other).down)
    return "the members do not agree that the primary is down";
  const AgreedNode node = state.agreed.node(wish.node);
  if (node.down || node.detached || node.fenced || wish.node == wish.other)
    return "the node is down, detached or already the primary";
  const int lacking = wish.what == What::Switch ? member_without(state, wish.node) : -1;
  if (lacking < 0) return {};
  return fmt::format("member {} does not have this node in its configuration", lacking);
}

AgreedNode& at(Agreed& agreed, int node) {
  const auto index = static_cast<std::size_t>(node);
  if (agreed.nodes.size() <= index) agreed.nodes.resize(index + 1);
  return agreed.nodes[index];
}

} // namespace

Votes count_votes(const ClusterState& state, int node, const AgreementRules& rules) {
  Votes votes;
  for (const auto& [id, member] : state.members) {
    ++votes.voters;
    const Seen sight = member.record.sees(node);
    if (sight == Seen::Up) ++votes.up;
    if (sight == Seen::Down)
      votes.down +=
          rules.many_reports ? member.record.nodes[static_cast<std::size_t>(node)].reports : 1;
  }
  return votes;
}

// Both ways take a majority, so that one who changes its mind, comes or goes does not turn the
// whole to and fro.
std::optional<What> judge_node(const Votes& votes, bool is_down, const AgreementRules& rules) {
  const int needed = rules.quorum && rules.consensus ? majority(votes.voters) : 1;
  const bool enough = votes.down >= needed;
  if (!is_down && enough) return What::Down;
  if (is_down && !enough && votes.up >= majority(votes.voters)) return What::Up;
  return std::nullopt;
}

std::optional<Decision> next_decision(const ClusterState& state, int self,
                                      const AgreementRules& rules) {
  if (state.agreed_is_damaged) return std::nullopt;
  for (const auto& [id, member] : state.members) {
    const Wish& wish = member.record.wish;
    const auto served = state.agreed.served.find(id);
    if (wish.token.empty() || (served != state.agreed.served.end() && served->second == wish.token))
      continue;
    const std::string obstacle = wish_obstacle(state, id, self, wish, rules);
    return Decision{.what = obstacle.empty() ? wish.what : What::Refuse,
                    .node = wish.node,
                    .other = wish.other,
                    .by = id,
                    .token = wish.token,
                    .why = obstacle.empty() ? wish.who : obstacle};
  }
  for (int node = 0; node < nodes_seen(state); ++node) {
    const std::optional<What> what =
        judge_node(count_votes(state, node, rules), state.agreed.node(node).down, rules);
    if (what) return Decision{.what = *what, .node = node};
  }
  return std::nullopt;
}

Agreed after(const Agreed& agreed, Decision decision) {
  Agreed next = agreed;
  decision.serial = ++next.serial;
  const int node = decision.node;
  switch (decision.what) {
  case What::Down: at(next, node).down = true; break;
  case What::Up: at(next, node).down = false; break;
  case What::Detach: at(next, node).detached = true; break;
  case What::Attach: at(next, node).detached = at(next, node).fenced = false; break;
  case What::Fence: at(next, node).fenced = true; break;
  case What::Promote:
  case What::Switch:
    // The one before may yet come back writable.
    if (next.candidate >= 0 && next.candidate != node) at(next, next.candidate).fenced = true;
    if (decision.other >= 0) at(next, decision.other).fenced = true;
    next.lost = decision.other;
    next.candidate = node;
    break;
  case What::Settle:
    if (next.candidate >= 0) at(next, next.candidate).fenced = true;
    at(next, node).fenced = false;
    next.lost = next.candidate = -1;
    break;
  case What::Release: at(next, node).fenced = false; break;
  case What::Revoke: next.revoked[node] = static_cast<Membership>(decision.other); break;
  case What::Readmit: next.revoked.erase(node); break;
  case What::Refuse: break;
  }
  if (!decision.token.empty()) next.served[decision.by] = decision.token;
  next.log.push_back(std::move(decision));
  if (next.log.size() > kLogLength)
    next.log.erase(next.log.begin(), next.log.end() - static_cast<std::ptrdiff_t>(kLogLength));
  return next;
}

Transaction decide(const Keys& keys, const ClusterState& state, Revision term, const Agreed& next) {
  Transaction transaction;
  transaction.compares.push_back({keys.leader(), Compare::What::Created, term});
  transaction.compares.push_back({keys.agreed(), Compare::What::Modified, state.agreed_modified});
  for (int id = 0; id < keys.members; ++id) {
    const Member* member = state.member(id);
    transaction.compares.push_back(
        {keys.member(id), Compare::What::Modified, member != nullptr ? member->modified : 0});
  }
  transaction.puts.push_back({keys.agreed(), to_text(next), 0});
  return transaction;
}

std::int64_t known_by_all(const ClusterState& state, const AgreementRules& rules) {
  std::int64_t serial = lacks_peer(state, rules) ? 0 : state.agreed.serial;
  for (const auto& [id, member] : state.members) serial = std::min(serial, member.record.knows);
  return serial;
}

bool is_blind(const ClusterState& state, int self) {
  const Member* me = state.member(self);
  if (me == nullptr) return false;
  const auto knows_the_loss = [&](const auto& one) {
    return state.agreed.node(one.second.record.primary).down;
  };
  if (me->record.primary < 0 &&
      std::any_of(state.members.begin(), state.members.end(), knows_the_loss))
    return true;
  const int others = static_cast<int>(state.members.size()) - 1;
  for (std::size_t node = 0; node < me->record.nodes.size(); ++node) {
    const int id = static_cast<int>(node);
    if (me->record.sees(id) != Seen::Down) continue;
    const auto sees_it =
        std::count_if(state.members.begin(), state.members.end(), [&](const auto& one) {
          return one.first != self && one.second.record.primary == id &&
                 one.second.record.sees(id) == Seen::Up;
        });
    if (2 * sees_it > others) return true;
  }
  return false;
}

std::vector<int> disputed(const ClusterState& state, int self) {
  std::vector<int> found;
  const Member* me = state.member(self);
  if (me == nullptr) return found;
  for (int node = 0; node < nodes_seen(state); ++node) {
    const Seen mine = me->record.sees(node);
    const bool otherwise =
        std::any_of(state.members.begin(), state.members.end(), [&](const auto& one) {
          const Seen theirs = one.second.record.sees(node);
          return theirs != Seen::Unknown && theirs != mine;
        });
    if (otherwise) found.push_back(node);
  }
  return found;
}

} // namespace weir::watchdog

#include "lb/cluster_load.h"

#include <algorithm>
#include <boost/container/static_vector.hpp>
#include <cmath>
#include <random>
#include <span>
#include <utility>

namespace weir::lb {
namespace {

struct Share {
  std::size_t node = 0;
  double configured = 0;
  double factor = 1;
  double effective = 0;
};
using Shares = boost::container::static_vector<Share, shmem::kMaxNodes>;

// Turns weights into fractions. If all nodes rest, none does.
void normalize(Shares& shares) {
  const bool all_rest = std::ranges::all_of(shares, [](auto& one) { return one.factor == 0; });
  double configured = 0;
  double effective = 0;
  for (Share& one : shares) {
    if (all_rest) one.factor = 1;
    configured += one.configured;
    effective += one.configured * one.factor;
  }
  for (Share& one : shares) {
    one.effective = one.configured * one.factor / effective;
    one.configured /= configured;
  }
}

// One round. The node whose turn is most overdue takes it, unless `current` is ahead of that one by
// at most `slack` rounds.
std::size_t take_turn(std::span<double> owed, const Shares& shares, int current, double slack) {
  const auto overdue = [&](const Share& one) { return (owed[one.node] - 0.5) / one.effective; };
  const Share* next = nullptr;
  const Share* kept = nullptr;
  for (const Share& one : shares) {
    if (one.effective == 0) continue;
    // A node whose share has shrunk must not collect what it was owed before.
    const double limit = slack * one.factor * one.effective + 2;
    owed[one.node] = std::clamp(owed[one.node] + one.effective, -limit, limit);
    if (next == nullptr || overdue(one) > overdue(*next)) next = &one;
    if (std::cmp_equal(one.node, current)) kept = &one;
  }
  if (kept != nullptr &&
      overdue(*next) - overdue(*kept) <= slack * std::min(kept->factor, next->factor))
    next = kept;
  const std::size_t node = next != nullptr ? next->node : shares.front().node;
  owed[node] -= 1;
  return node;
}

} // namespace

ClusterLoad::ClusterLoad(std::uint64_t seed) {
  std::mt19937_64 random(seed);
  for (double& owed : sessions_) owed = std::uniform_real_distribution(-0.5, 0.5)(random);
}

ClusterLoad::Assignment ClusterLoad::assign(const shmem::NodeView& view, const NodeSet& allowed,
                                            int current, std::int64_t now) {
  constexpr double kLeastSlack = 64;
  update(view, now);
  Shares shares;
  for (std::size_t id = 0; std::cmp_less(id, view.count); ++id) {
    if (allowed[id] && view.nodes[id].weight > 0)
      shares.push_back({id, view.nodes[id].weight, nodes_[id].factor(now)});
  }
  if (shares.empty()) return {};
  normalize(shares);
  ++recent_reads_;
  // New sessions have a round of their own, or a burst of them would all go to one node.
  const std::size_t node = current < 0
                               ? take_turn(sessions_, shares, -1, 0)
                               : take_turn(reads_, shares, current, kLeastSlack + recent_reads_);
  nodes_[node].on_turn();
  if (nodes_[node].factor(now) <= NodeLoad::kSlowFactor) {
    for (std::size_t id = 0; std::cmp_less(id, view.count); ++id) {
      if (!allowed[id]) nodes_[id].on_turn();
    }
  }
  Assignment assignment{static_cast<int>(node)};
  for (const Share& one : shares) {
    double& lost = passed_over_[one.node];
    lost += std::max(one.configured - one.effective, 0.0);
    if (lost < 1 || assignment.passed_over >= 0) continue;
    lost -= 1;
    assignment.passed_over = static_cast<int>(one.node);
  }
  return assignment;
}

void ClusterLoad::update(const shmem::NodeView& view, std::int64_t now) {
  constexpr std::int64_t kPeriod = 2'000;
  // The slack grows by the reads of this time, which bounds the rate of moves.
  constexpr double kSlackTime = 100'000;
  const std::int64_t elapsed = now - updated_at_;
  if (elapsed < kPeriod) return;
  updated_at_ = now;
  recent_reads_ *= std::exp(-static_cast<double>(elapsed) / kSlackTime);
  for (int id = 0; id < view.count; ++id) {
    double target = 1;
    double best_slowdown = HUGE_VAL;
    for (int other = 0; other < view.count; ++other) {
      const bool serves_reads = view.at(other).weight > 0 && eligible_node(view, other);
      if (!serves_reads || !node(other).is_comparable()) continue;
      target = std::min(target, node(id).factor_beside(node(other)));
      best_slowdown = std::min(best_slowdown, node(other).slowdown());
    }
    node(id).update_factor(target, elapsed, now);
    if (id == view.primary) node(id).make_room_for_writes(best_slowdown);
  }
}

} // namespace weir::lb

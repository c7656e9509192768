#include "cluster/nodes/drain_reply.h"

#include <fmt/format.h>

#include "cluster/failover/failover_plan.h"

namespace weir::cluster {
namespace {

// A member that has not confirmed by then cannot be reached.
constexpr std::chrono::seconds kMembersConfirm{5};
constexpr std::chrono::seconds kListChange{10};

bool all_members_know(const DrainFacts& facts) {
  if (!facts.members) return true;
  return !facts.lacks_quorum && facts.members->stamp == facts.drain.stamp &&
         facts.members->unaware < 0;
}

std::string drained_text(const DrainFacts& facts) {
  std::string text = fmt::format("node {} is drained until ATTACH NODE {}", facts.node, facts.node);
  const bool pauses_failover = facts.is_primary && !facts.has_patroni;
  if (!all_members_know(facts)) {
    text += facts.lacks_quorum || facts.members->unaware < 0
                ? ", but only on this member, because the other members are unreachable"
                : fmt::format(", but not on member {}, which has not confirmed it",
                              facts.members->unaware);
    if (pauses_failover) text += ". Run PAUSE FAILOVER before you stop the server";
  } else if (facts.is_primary) {
    text += pauses_failover ? "; writes wait, and automatic failover is paused" : "; writes wait";
  }
  if (facts.is_primary && facts.has_patroni)
    text += ". A drain does not keep Patroni from changing the leader";
  if (!facts.commit_hang.empty())
    text += ". Commits will wait while it is stopped: " + facts.commit_hang;
  if (facts.work.pinned > 0)
    text += fmt::format(". A restart disconnects {} pinned client{} (SHOW PINS)", facts.work.pinned,
                        facts.work.pinned == 1 ? "" : "s");
  return text + abandoned_note(facts.abandoned);
}

} // namespace

std::string work_text(const NodeWorkSum& work) {
  const bool one = work.clients == 1;
  return fmt::format("{} {} a statement or transaction in progress there (server process {}{})",
                     work.clients, one ? "client has" : "clients have", work.server_pid,
                     one ? "" : " and others");
}

std::string drain_obstacle(const DrainFacts& facts) {
  if (facts.drain.waits())
    return facts.work.clients > 0 ? work_text(facts.work)
                                  : "not all child processes have confirmed it";
  if (facts.members && facts.members->busy >= 0 && !facts.lacks_quorum)
    return fmt::format("clients of member {} are still using it", facts.members->busy);
  if (!all_members_know(facts) && facts.waited < kMembersConfirm)
    return "not all members have confirmed it";
  if (facts.is_synchronous && facts.waited < kListChange)
    return "it is still a synchronous standby";
  return {};
}

std::optional<shmem::NodeOutcome> drain_reply(const DrainFacts& facts) {
  if (!facts.drain.active())
    return shmem::refusal("the node was attached again while the command was waiting");
  const std::string obstacle = drain_obstacle(facts);
  if (obstacle.empty()) {
    shmem::NodeOutcome outcome{true, {}};
    outcome.reason.assign(drained_text(facts));
    return outcome;
  }
  if (facts.limit.count() == 0 || facts.waited < facts.limit) return std::nullopt;
  // Only anchors may be left, here or on another member.
  const bool has_other_work = facts.counted_without_anchors && facts.work.clients > 0;
  if (facts.is_primary && !has_other_work && facts.waited < facts.limit + kAbandonTime)
    return std::nullopt;
  return shmem::refusal(fmt::format(
      "node {} is not idle after {} s: {}. It keeps draining until ATTACH NODE {}{}", facts.node,
      facts.limit.count(), obstacle, facts.node, abandoned_note(facts.abandoned)));
}

int drained_primary(const shmem::NodeView& view, std::string_view last_server) {
  if (view.primary >= 0) return view.at(view.primary).drain.active() ? view.primary : -1;
  for (int id = 0; id < view.count; ++id) {
    const shmem::Node& node = view.at(id);
    if (!node.drain.active() || node.detached()) continue;
    const bool is_unseen_primary =
        node.role == shmem::NodeRole::Unknown && server_name(node) == last_server;
    if (node.role == shmem::NodeRole::Primary || is_unseen_primary) return id;
  }
  return -1;
}

} // namespace weir::cluster

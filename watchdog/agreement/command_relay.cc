#include "watchdog/agreement/command_relay.h"

#include <fmt/format.h>

#include <algorithm>
#include <csignal>

#include "watchdog/agreement/member_checks.h"

namespace weir::watchdog {
namespace {

using shmem::NodeAction;

constexpr Milliseconds kSignalReplyLimit{5000};
// A stop ends this member's etcd, so the reply gets a head start.
constexpr Milliseconds kSignalDelay{500};

bool is_for_leader(NodeAction action) {
  return action == NodeAction::Promote || action == NodeAction::PromoteAndSwitchover ||
         action == NodeAction::Detach || action == NodeAction::DetachGracefully ||
         action == NodeAction::PromoteStandby || action == NodeAction::ForcePromoteStandby;
}

bool is_relayed_signal(int signal) {
  return signal == SIGHUP || signal == SIGTERM || signal == SIGINT || signal == SIGQUIT ||
         signal == SIGUSR1;
}

// -1: all members, or the one that is needed is missing.
int addressee(const ClusterState& cluster, NodeAction action) {
  if (action == NodeAction::SignalPeers) return -1;
  if (action == NodeAction::HandOver) return vip_holder(cluster);
  return cluster.leader ? cluster.leader->member : -1;
}

const PeerReply* reply_to(const std::string& id, const Member* member) {
  if (member == nullptr) return nullptr;
  const auto found = std::ranges::find(member->record.replies, id, &PeerReply::id);
  return found != member->record.replies.end() ? &*found : nullptr;
}

} // namespace

CommandRelay::CommandRelay(shmem::WatchdogBoard& board, int self, std::string instance,
                           Parent parent)
    : board_(board), self_(self), instance_(std::move(instance)), parent_(std::move(parent)) {}

void CommandRelay::update(const ClusterState& cluster, bool quorum, Monotonic now) {
  if (!sent_) send(cluster, quorum, now);
  if (sent_) collect(cluster, quorum, now);
  if (cluster.revision != 0) receive(cluster, now);
  if (signal_ && now >= signal_->second) parent_.signal(std::exchange(signal_, {})->first);
}

void CommandRelay::send(const ClusterState& cluster, bool quorum, Monotonic now) {
  const auto asked = board_.to_peers.take();
  if (!asked) return;
  const shmem::NodeRequest& request = asked->request;
  const bool to_all = request.action == NodeAction::SignalPeers;
  const int to = addressee(cluster, request.action);
  sent_ = Sent{asked->ticket,
               {fmt::format("{}-{}", instance_, ++count_), to, request.action, request.node,
                request.timeout, std::string(request.asked_by.view()), request.is_forced},
               {},
               now};
  if (!quorum) return finish(false, "the other members cannot be reached: etcd has no quorum");
  if (const std::string refusal = old_member_refusal(cluster); !refusal.empty())
    return finish(false, refusal);
  const bool is_handover = request.action == NodeAction::HandOver;
  // A pair whose other member has just stopped could not even store the command.
  if (is_handover && cluster.members.size() < 2) return finish(false, "no other proxy is running");
  for (const auto& [id, member] : cluster.members) {
    const bool is_addressed = to_all || id == to;
    if (is_addressed && (id != self_ || is_handover)) sent_->awaited.insert(id);
  }
  if (to_all || !sent_->awaited.empty()) return;
  finish(false, is_handover ? "no member holds the virtual IP now; it may be moving"
                            : "a leader is being elected: try again");
}

void CommandRelay::collect(const ClusterState& cluster, bool quorum, Monotonic now) {
  const bool to_all = sent_->command.to < 0;
  std::string text;
  for (const int id : std::set(sent_->awaited)) {
    // This member's own reply must not depend on etcd, which a stopping member takes away.
    const std::optional<PeerReply>& own = received_[self_].reply;
    const bool has_own = id == self_ && own && own->id == sent_->command.id;
    const PeerReply* reply = has_own ? &*own : reply_to(sent_->command.id, cluster.member(id));
    if (reply != nullptr && !reply->accepted) return finish(false, reply->text);
    if (reply != nullptr) {
      text = reply->text;
      sent_->awaited.erase(id);
    } else if (!quorum || cluster.member(id) == nullptr ||
               (to_all && now - sent_->at > kSignalReplyLimit)) {
      return finish(false,
                    id == self_
                        ? "etcd has lost its quorum; see SHOW POOL_WATCHDOG"
                        : fmt::format("member {} has not replied, so the outcome is unknown", id));
    }
  }
  if (sent_->awaited.empty()) finish(true, text);
}

void CommandRelay::finish(bool accepted, std::string_view text) {
  shmem::NodeOutcome outcome;
  outcome.accepted = accepted;
  outcome.reason.assign(text);
  board_.to_peers.answer(sent_->ticket, outcome);
  sent_.reset();
  parent_.wake();
}

void CommandRelay::receive(const ClusterState& cluster, Monotonic now) {
  for (auto& [id, received] : received_) {
    const auto outcome =
        received.ticket ? board_.from_peers.outcome(*received.ticket) : std::nullopt;
    if (!outcome) continue;
    received.ticket.reset();
    received.reply = PeerReply{received.id, outcome->accepted, std::string(outcome->reason.view())};
  }
  for (const auto& [id, member] : cluster.members) {
    const PeerCommand& command = member.record.command;
    Received& received = received_[id];
    if (command.id == received.id || received.ticket) continue;
    received = {command.id, std::nullopt, std::nullopt};
    // A command from before this start may have been executed already.
    const bool is_addressed = command.to < 0 ? id != self_ : command.to == self_;
    if (started_ && !command.id.empty() && is_addressed) execute(id, command, now);
  }
  started_ = true;
}

void CommandRelay::execute(int sender, const PeerCommand& command, Monotonic now) {
  Received& received = received_[sender];
  if (command.action == NodeAction::HandOver) {
    return parent_.hand_over(command,
                             [&received, id = command.id](bool accepted, const auto& text) {
                               if (received.id == id)
                                 received.reply = PeerReply{id, accepted, text};
                             });
  }
  if (command.action == NodeAction::SignalPeers && is_relayed_signal(command.node)) {
    if (signal_) parent_.signal(signal_->first);
    signal_ = {command.node, now + kSignalDelay};
    received.reply = PeerReply{command.id, true, {}};
    return;
  }
  shmem::NodeRequest request{command.action,   command.node, command.timeout, {}, {},
                             command.is_forced};
  request.asked_by.assign(command.who);
  if (is_for_leader(command.action)) received.ticket = board_.from_peers.ask(request);
  if (received.ticket) return parent_.wake();
  received.reply =
      PeerReply{command.id, false, fmt::format("member {} refuses the command", self_)};
}

std::vector<PeerReply> CommandRelay::replies() const {
  std::vector<PeerReply> all;
  for (const auto& [id, received] : received_) {
    if (received.reply) all.push_back(*received.reply);
  }
  return all;
}

} // namespace weir::watchdog

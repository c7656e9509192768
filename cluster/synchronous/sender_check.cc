#include "cluster/synchronous/sender_check.h"

#include <algorithm>

#include "cluster/synchronous/commit_proof.h"

namespace weir::cluster {

void SenderCheck::identify(PrimaryReport& report, const Replicas& replicas) {
  std::erase_if(claims_, [&](const auto& one) {
    return std::ranges::count(report.senders, one.first, &WalSender::pid) == 0;
  });
  for (WalSender& sender : report.senders) {
    Claim& claim = claims_.try_emplace(sender.pid, Claim{report.at, sender.flushed}).first->second;
    judge(claim, sender, report, replicas);
    // A standby with WAL of an abandoned timeline releases every commit below its position.
    sender.identity = sender.flushed > report.flushed ? SenderIdentity::Foreign : claim.identity;
  }
}

void SenderCheck::judge(Claim& claim, const WalSender& sender, const PrimaryReport& report,
                        const Replicas& replicas) {
  using enum SenderIdentity;
  const auto node = std::ranges::find(replicas, sender.name, &Replica::name);
  const bool is_down = node == replicas.end() || node->status == shmem::NodeStatus::Down;
  if (!is_down && node->asked_at <= claim.at) return; // its answer is older than the claim
  const bool holds = !is_down && node->streams && !cascades(*node, replicas) &&
                     would_keep(node->wal, report.timeline, claim.lsn);
  if (holds) {
    claim = {report.at, sender.flushed, Node};
    return;
  }
  const std::uint64_t from = claim.doubted_from.value_or(sender.flushed);
  const SenderIdentity suspicion = is_down ? Unconfirmed : Foreign;
  claim = {report.at, sender.flushed, sender.flushed > from ? suspicion : Unknown, from};
}

} // namespace weir::cluster

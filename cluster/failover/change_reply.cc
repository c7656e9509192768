#include "cluster/failover/change_reply.h"

namespace weir::cluster {
namespace {

bool awaited_clients(const ChangeState& state) {
  return state.failed_step == ChangeStep::Draining || state.failed_step == ChangeStep::Abandoning;
}

std::string replay_note(const FailedChange& failed) {
  if (failed.replay_blocker.empty()) return {};
  return fmt::format(". Its replay waits for {}", failed.replay_blocker);
}

std::string timeout_reply(const FailedChange& failed) {
  const ChangeState& state = failed.state;
  const auto limit = failed.limit.count();
  if (state.failed_step == ChangeStep::Probing)
    return fmt::format("node {} or node {} did not respond within {} s", state.primary,
                       state.target, limit);
  if (awaited_clients(state))
    return fmt::format("{} client{} had a transaction open on node {} for longer than {} s",
                       failed.awaited.count, failed.awaited.count == 1 ? "" : "s", state.primary,
                       limit);
  return fmt::format("node {} did not replay all WAL of node {} within {} s", state.target,
                     state.primary, limit);
}

std::string failed_switchover_reply(const FailedChange& failed) {
  const ChangeState& state = failed.state;
  if (state.failure == ChangeFailure::PrimaryLost)
    return fmt::format("node {} failed during the switchover, which is now handled as a failover",
                       state.primary);
  std::string stays = fmt::format("node {} stays the primary.", state.primary);
  if (failed.target_fenced)
    stays += fmt::format(
        " Node {} is fenced: it may have been promoted, and must be rebuilt as a standby.",
        state.target);
  if (state.failure == ChangeFailure::TargetLost)
    return fmt::format("node {} failed during the switchover: {}", state.target, stays);
  // The cause comes last, because a server's message can be longer than the reply.
  if (state.failure == ChangeFailure::TaskFailed)
    return fmt::format("{} Cause: {}", stays, failed.error);
  if (state.failed_step >= ChangeStep::Promoting)
    return fmt::format("node {} did not become the primary in time: {}", state.target, stays);
  const std::string reply = timeout_reply(failed) + "; the switchover is canceled";
  if (!awaited_clients(state) || failed.awaited.count == 0) return reply + replay_note(failed);
  return fmt::format("{}. It waited for {}", reply, failed.awaited.text());
}

} // namespace

std::string failure_reply(const FailedChange& failed) {
  const ChangeState& state = failed.state;
  if (state.failed_step == ChangeStep::Checking || state.failed_step == ChangeStep::Agreeing)
    return std::string(failed.error);
  if (state.kind == ChangeKind::Switchover) return failed_switchover_reply(failed);
  if (state.failed_step == ChangeStep::Verifying)
    return fmt::format("node {} was promoted, but is not in use: see SHOW POOL_NODES",
                       state.target);
  std::string_view cause = failed.error;
  if (state.failure == ChangeFailure::TargetLost) cause = "the node is down";
  if (state.failure == ChangeFailure::Timeout) cause = "promote_timeout has expired";
  return fmt::format("node {} could not be promoted: {}{}", state.target, cause,
                     replay_note(failed));
}

std::string switchover_reply(const ChangeState& state, std::chrono::duration<double> held,
                             bool has_follow_command) {
  return fmt::format("node {} is the primary; writes waited for {:.2f} s. Node {} "
                     "is fenced, and must be rebuilt as a standby: {}",
                     state.primary, held.count(), state.replaced,
                     has_follow_command ? "follow_primary_command runs for it now"
                                        : "run \"pgweir rejoin\" on its machine");
}

std::string_view step_text(ChangeStep step) {
  switch (step) {
  case ChangeStep::Checking: return "querying the standbys";
  case ChangeStep::Probing: return "checking the roles and privileges on both servers";
  case ChangeStep::Choosing: return "choosing the standby to promote";
  case ChangeStep::Agreeing: return "waiting for any other watchdog members to agree";
  case ChangeStep::Rechecking: return "reading the standbys' positions again";
  case ChangeStep::Draining: return "holding new writes until open transactions finish";
  case ChangeStep::Abandoning: return "giving up the transactions that have only read";
  case ChangeStep::Fencing: return "stopping writes on the old primary";
  case ChangeStep::Following: return "waiting for the standby to replay the remaining WAL";
  case ChangeStep::Cascading: return "moving the other standbys behind the target";
  case ChangeStep::Promoting: return "promoting the standby";
  case ChangeStep::Verifying: return "waiting for a health check to confirm the new primary";
  case ChangeStep::Repointing: return "pointing the other standbys to the new primary";
  case ChangeStep::Reopening: return "making the old primary writable again";
  case ChangeStep::Idle: break;
  }
  return "ended";
}

} // namespace weir::cluster

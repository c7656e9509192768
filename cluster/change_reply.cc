#include "cluster/change_reply.h"

namespace weir::cluster {
namespace {

std::string timeout_reply(const FailedChange& failed) {
  const ChangeState& state = failed.state;
  const auto limit = failed.limit.count();
  if (state.failed_step == ChangeStep::Probing)
    return fmt::format("nodes {} and {} have not answered within {} s", state.primary, state.target,
                       limit);
  if (state.failed_step == ChangeStep::Draining)
    return fmt::format("{} client{} had a transaction open on node {} for longer than {} s",
                       failed.open_transactions, failed.open_transactions == 1 ? "" : "s",
                       state.primary, limit);
  return fmt::format("node {} did not have all of node {}'s changes within {} s", state.target,
                     state.primary, limit);
}

std::string failed_switchover_reply(const FailedChange& failed) {
  const ChangeState& state = failed.state;
  if (state.failure == ChangeFailure::PrimaryLost)
    return fmt::format("node {} was lost meanwhile: it is a failover now", state.primary);
  std::string stays = fmt::format("node {} stays the primary.", state.primary);
  if (failed.target_fenced)
    stays += fmt::format(
        " Node {} is detached: it may have become a primary of its own, and must be rebuilt.",
        state.target);
  if (state.failure == ChangeFailure::TargetLost)
    return fmt::format("node {} was lost meanwhile: {}", state.target, stays);
  // The cause comes last, because a server's message can be longer than the reply.
  if (state.failure == ChangeFailure::TaskFailed)
    return fmt::format("{} Cause: {}", stays, failed.error);
  if (state.failed_step >= ChangeStep::Promoting)
    return fmt::format("node {} did not become the primary in time: {}", state.target, stays);
  return timeout_reply(failed) + ": nothing is changed";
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
  if (state.failure == ChangeFailure::TargetLost) cause = "it is down";
  if (state.failure == ChangeFailure::Timeout) cause = "promote_timeout has passed";
  return fmt::format("node {} could not be promoted: {}", state.target, cause);
}

std::string switchover_reply(const ChangeState& state, std::chrono::duration<double> held,
                             bool has_follow_command) {
  return fmt::format("node {} is the primary; writes have waited for {:.2f} s. Node {} is "
                     "detached, and must be rebuilt as a standby: {}",
                     state.primary, held.count(), state.replaced,
                     has_follow_command ? "follow_primary_command runs for it now"
                                        : "run \"pgweir rejoin\" there");
}

} // namespace weir::cluster

#include "child/protocol/crash_rule.h"

namespace weir::child {

LossCause find_cause(const SuddenLoss& loss, const shmem::Observation& seen) {
  if (seen.gone_at_ms >= loss.sent_at_ms) return LossCause::Server;
  if (seen.alive_at_ms < loss.lost_at_ms + SuddenLoss::kSettleMs) return LossCause::Unknown;
  // A check that cannot log in has no session that a crash would end.
  const bool could_miss_crash = seen.asked_at_ms == 0;
  return seen.crashed_at_ms >= loss.sent_at_ms || could_miss_crash ? LossCause::Crash
                                                                   : LossCause::Connection;
}

Repetition judge_repetition(std::span<const SuddenLoss> losses) {
  int crashes = 0;
  int unknown = 0;
  const SuddenLoss* last = nullptr;
  for (const SuddenLoss& loss : losses) {
    if (loss.cause != LossCause::Crash && loss.cause != LossCause::Unknown) continue;
    ++(loss.cause == LossCause::Crash ? crashes : unknown);
    last = &loss;
  }
  if (last == nullptr) return Repetition::Anywhere;
  if (crashes > 1) return Repetition::Never;
  if (crashes + unknown > 1) return Repetition::Undecided;
  if (!last->on_primary) return crashes > 0 ? Repetition::OnStandby : Repetition::OnStandbyForNow;
  if (!last->died_itself) return Repetition::Anywhere;
  return crashes > 0 ? Repetition::Never : Repetition::Undecided;
}

} // namespace weir::child

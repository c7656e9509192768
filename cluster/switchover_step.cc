#include "cluster/switchover_step.h"

namespace weir::cluster {
namespace {

using Phase = SwitchoverPhase;
using End = SwitchoverEnd;

// Nothing was promoted yet. CHANGED: the old primary has to be opened again.
SwitchoverStep before_promotion(const SwitchoverStep& now, const SwitchoverFacts& facts, bool done,
                                Phase next, bool changed) {
  if (facts.source_lost) return {Phase::Over, End::SourceLost, false};
  const End why = facts.target_lost                 ? End::TargetLost
                  : facts.task == TaskState::Failed ? End::Failed
                  : facts.late                      ? End::Late
                                                    : End::None;
  if (why != End::None) return {changed ? Phase::Reopening : Phase::Over, why, false};
  if (!done) return now;
  return {next, End::None, false};
}

// The target may be the primary already, and is not to be believed if it fails now.
SwitchoverStep after_promotion(const SwitchoverStep& now, const SwitchoverFacts& facts, bool done,
                               Phase next, End end) {
  if (done) return {next, end, false};
  const End why = facts.target_lost                                         ? End::TargetLost
                  : facts.task == TaskState::Failed || facts.promotion_late ? End::Failed
                                                                            : End::None;
  if (why == End::None) return now;
  return facts.source_lost ? SwitchoverStep{Phase::Over, End::SourceLost, false}
                           : SwitchoverStep{Phase::Reopening, why, true};
}

} // namespace

SwitchoverStep next_step(const SwitchoverStep& now, const SwitchoverFacts& facts) {
  const bool done = facts.task == TaskState::Done;
  switch (now.phase) {
  case Phase::Greeting: return before_promotion(now, facts, done, Phase::Draining, false);
  case Phase::Draining: return before_promotion(now, facts, facts.drained, Phase::Closing, false);
  case Phase::Closing: return before_promotion(now, facts, done, Phase::Following, true);
  case Phase::Following: return before_promotion(now, facts, done, Phase::Promoting, true);
  case Phase::Promoting: return after_promotion(now, facts, done, Phase::Adopting, End::None);
  case Phase::Adopting:
    return after_promotion(now, facts, facts.target_writable && !facts.target_lost, Phase::Over,
                           End::Done);
  case Phase::Reopening:
    if (facts.source_lost) return {Phase::Over, End::SourceLost, now.bar_target};
    return done || facts.task == TaskState::Failed
               ? SwitchoverStep{Phase::Over, now.end, now.bar_target}
               : now;
  case Phase::Over: return now;
  }
  return now;
}

} // namespace weir::cluster

#include "child/session/recovery/crash_guard.h"

#include "child/session/routing/admission.h"
#include "common/base/ascii.h"

namespace weir::child {

bool CrashGuard::on_lost(const Backend& backend) {
  const Error& farewell = backend.farewell;
  const bool is_bystander = farewell.sqlstate == sqlstate::kCrashShutdown;
  const bool is_unexplained = farewell.message.empty() || farewell.severity == Severity::Panic;
  if (backend.close_cause() != CloseCause::ServerClosed || !(is_bystander || is_unexplained))
    return false;
  const bool hides_warnings =
      lower(core_.state.current("client_min_messages").value.value_or("")) == "error";
  add(backend, backend.sent_at, !is_bystander && !hides_warnings);
  return true;
}

void CrashGuard::add(const Backend& backend, Monotonic sent_at, bool died_itself) {
  if (!client_.servers->replicates()) return; // no health check could tell the cause
  losses_.push_back({.node = backend.node(),
                     .sent_at_ms = monotonic_milliseconds(sent_at),
                     .lost_at_ms = client_.now_ms(),
                     .on_primary = client_.is_writable(backend),
                     .died_itself = died_itself});
}

Step CrashGuard::review() {
  for (SuddenLoss& loss : losses_) {
    if (is_one_of(loss.cause, LossCause::Server, LossCause::Connection)) continue;
    loss.cause = find_cause(loss, client_.services.cluster.observation(loss.node));
    const bool needs_check = loss.cause == LossCause::Unknown &&
                             client_.now_ms() - loss.lost_at_ms >= SuddenLoss::kSettleMs;
    if (needs_check) client_.services.cluster.request_check(loss.node);
  }
  core_.attempt.set_repetition(judge_repetition(losses_));
  const bool may_run =
      !is_one_of(core_.attempt.repetition(), Repetition::Undecided, Repetition::Never);
  return may_run ? Step::Next
                 : hold_after_crash(core_, core_.attempt.repetition() == Repetition::Never);
}

} // namespace weir::child

#include "child/session/tracking/probe_scheduler.h"

namespace weir::child {

std::vector<std::string> ProbeScheduler::parameters() const {
  std::vector<std::string> names = code_.parameters();
  names.insert(names.end(), temp_parameters_.begin(), temp_parameters_.end());
  hold_.append_mentioned_settings(names);
  return names;
}

// In session pooling the connection stays in any case. But without pins, reads may use standbys and
// the session survives the loss of its connection.
std::optional<ProbeKind> ProbeScheduler::next(bool can_query, bool used_sql_prepare) {
  if (pins_.temp_ends_with_transaction()) pins_.remove(Pin::Temporary);
  const bool other_pins = pins_.has(Pin::HoldCursor, Pin::Listen, Pin::Locks, Pin::Prepared);
  const bool pinned = other_pins || pins_.has(Pin::Temporary);
  if (!pins_.has(Pin::Code) && !(is_requested() && pinned)) return std::nullopt;
  if (!can_query) return ProbeKind::None;
  if (pins_.has(Pin::Code)) return next_for_code(pinned);
  if (other_pins || used_sql_prepare) return ProbeKind::Pins;
  if (need_ != Need::MadeTemp) return ProbeKind::TempObjects;
  return std::nullopt;
}

std::optional<ProbeKind> ProbeScheduler::next_for_code(bool pinned) {
  using parser::Effect;
  using Hold = CodeHold::State;
  if (!hold_.update(is_requested())) code_.remove(Effect::UnknownParameters, Effect::OutlivesReset);
  if (is_uncertain(code_) && is_one_of(hold_.state(), Hold::Uncertain, Hold::Hidden)) {
    const bool names = !code_.has(Effect::SetsHiddenState) && code_.has(Effect::UnknownParameters);
    pins_.set_code_reason(names ? Pin::UnclearNames : Pin::Unseen);
  }
  if (hold_.state() == Hold::GivingWay) return ProbeKind::Everything;
  if (hold_.state() != Hold::None) return ProbeKind::None;
  if (code_.has(Effect::ChangesSession)) {
    request();
    // After a migration's unknown code, the connection is about to be closed.
    return core_.connections.primary()->tainted() ? ProbeKind::Everything
                                                  : ProbeKind::PinsAndSettings;
  }
  pins_.remove(Pin::Code);
  if (pinned && (is_requested() || code_.has(Effect::MayUnpin))) {
    request();
    return ProbeKind::Pins;
  }
  return std::nullopt;
}

bool ProbeScheduler::on_findings(const Findings& findings) {
  need_ = Need::None;
  if (pins_.has(Pin::Code) || !findings.temp_objects) pins_.lose_temp_names();
  pins_.remove(Pin::Code, Pin::Prepared);
  pins_.set(Pin::Temporary, findings.temp_objects);
  if (findings.temp_objects) pins_.add_lasting_temp();
  pins_.set(Pin::Listen, findings.listens);
  pins_.set(Pin::Cursor, findings.hold_cursors);
  pins_.set(Pin::HoldCursor, findings.hold_cursors);
  pins_.set(Pin::Locks, findings.session_locks);
  for (const std::string& name : code_.parameters()) parser::add_once(temp_parameters_, name);
  if (!findings.temp_objects) temp_parameters_.clear();
  if (hold_.ends_with_findings(!pins_.empty())) return true;
  pins_.add(Pin::Code);
  return false;
}

// The pins that the statements themselves show stay.
bool ProbeScheduler::on_failure() {
  need_ = Need::None;
  if (!pins_.has(Pin::Code)) return false;
  code_.add(parser::Effect::NeedsReset);
  if (!hold_.ends_without_findings()) return false;
  pins_.remove(Pin::Code, Pin::Prepared);
  return true;
}

} // namespace weir::child

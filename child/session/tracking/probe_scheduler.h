// Decides between transactions whether the primary connection must be queried for the session's
// state, and for which parts of it. It updates the pins from the result. StateProbe runs the query.
#pragma once

#include "child/session/core/session_core.h"
#include "child/session/tracking/code_hold.h"
#include "child/state/pin_set.h"
#include "child/state/session_findings.h"

namespace weir::child {

enum class ProbeKind : std::uint8_t {
  None,
  Catalog, // the names that no service connection will look up
  TempObjects,
  Pins,
  PinsAndSettings,
  Everything, // also the custom parameters that the database's code names
};

class ProbeScheduler {
public:
  // `code` has the effects behind Pin::Code.
  ProbeScheduler(SessionCore& core, PinSet& pins, parser::CodeEffects& code)
      : core_(core), pins_(pins), code_(code), hold_(core.client, core.parsing, code) {}

  CodeHold& hold() { return hold_; }
  const CodeHold& hold() const { return hold_; }
  bool is_requested() const { return need_ != Need::None; }
  // The custom parameters that code may have set since the last probe.
  std::vector<std::string> parameters() const;

  // A pin may have been added or removed.
  void request() { need_ = std::max(need_, Need::Pins); }
  void on_statement_end(bool made_temp) {
    if (is_requested()) need_ = made_temp ? Need::MadeTemp : Need::Pins;
  }

  // Removes the pins that need no probe. Empty if the pins are accurate now, and None if no probe
  // can improve them yet. `can_query`: the primary connection is idle.
  std::optional<ProbeKind> next(bool can_query, bool used_sql_prepare);
  // These two return true if the effects of code can be forgotten now.
  bool on_findings(const Findings& findings);
  bool on_failure();
  // The probe has found a setting that the session could not replay with its own privileges.
  void on_privileged_setting() {
    need_ = Need::None;
    hold_.justify();
  }
  // Nothing is left to examine.
  void clear() {
    need_ = Need::None;
    hold_.clear();
  }

  void save(CarriedEffects& carried) const {
    carried.needs_probe = is_requested();
    carried.temp_parameters = temp_parameters_;
    hold_.save(carried);
  }
  void restore(CarriedEffects& carried) {
    if (carried.needs_probe) request();
    temp_parameters_ = std::move(carried.temp_parameters);
    hold_.restore(carried);
  }

private:
  enum class Need : std::uint8_t {
    None,
    Pins,     // a pin may have been added or removed since the last probe
    MadeTemp, // the same, but the last change made a temporary relation, which must exist
  };

  std::optional<ProbeKind> next_for_code(bool pinned);

  const SessionCore& core_;
  PinSet& pins_;
  parser::CodeEffects& code_;
  CodeHold hold_;
  std::vector<std::string> temp_parameters_; // that a temporary view or default may set
  Need need_ = Need::None;
};

} // namespace weir::child

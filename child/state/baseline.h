// The settings and role that connect_query or a login event trigger has given a server connection.
// RESET would return to the login's values, so pgweir sets these instead. Pure.
//
// A server does not list custom parameters such as app.tenant, so the baseline knows only those
// that it has asked for. After a client has set another one, the connection needs a full reset.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "child/state/session_findings.h"
#include "child/state/session_state.h"

namespace weir::child {

struct Baseline {
  enum class Kind : std::uint8_t {
    Login, // there is no connect_query, and no trigger has set anything
    Recorded,
    Unknown, // the server did not report the settings
  };
  Kind kind = Kind::Login;
  SessionState::Parameters values = {};     // the role comes last
  std::vector<std::string> statements = {}; // set the value with the same index
  std::vector<std::string> asked = {};
  std::vector<std::string> privileged = {}; // not every role may set these again

  // From the reply to ask_baseline(asked), in that client_encoding.
  static Baseline of(const Findings& findings, std::span<const std::string> asked,
                     std::string_view encoding);

  // A replay can return this parameter to the baseline.
  bool covers(const std::string& parameter) const;
  // A client's RESET of this parameter may remove a part of the baseline.
  bool may_have(const std::string& parameter) const;
  // Makes the replay's resets return to the baseline.
  void apply_to(Replay& replay) const;
  // The values that the session does not override.
  SessionState::Parameters in_effect(const SessionState& state) const;
  // Removes what the session has not set. False if code has reset a part of the baseline.
  bool subtract_from(Findings& findings, const SessionState& state) const;
  // Adds the values that `settings`, from settings_for_parse(), leaves at their defaults.
  std::string complete(std::string settings) const;
};

} // namespace weir::child

// What a server connection has of its session, by the word of the server: asked between two
// transactions, once something has run that may have changed it without telling. Pure: the
// question's text, and what its rows mean.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "child/state/session_state.h"

namespace weir::child {

struct Findings {
  // Parameters, names in lower case. Without a value: it is the server's own.
  std::vector<SessionState::Found> parameters;
  bool temp_objects = false;
  bool session_locks = false;
  bool listens = false;
  bool hold_cursors = false;
  std::vector<std::string> prepared; // by SQL's PREPARE, as a server folds the names
  // parameters that are set, and need rights that the login may lack
  std::vector<std::string> privileged = {};
  bool operator==(const Findings&) const = default;
};

// The statement_timeout of the session, under which the question runs. Lifted: it is told as what
// the session has set, even if a login has given it.
enum class Limit : std::uint8_t { AsItIs, Lifted };

// PARAMETERS (lower case) are told of in any case, beside all that the session has set and a server
// lists. USER has logged in.
std::string ask_findings(std::span<const std::string> parameters, std::string_view user,
                         Limit limit = Limit::AsItIs);
// The same without the settings, which take the server most of the time.
std::string ask_pins(std::string_view user);
// As ask_findings(), for values that are set again under any role.
std::string ask_baseline(std::span<const std::string> parameters, std::string_view user);
// For a session that can have no other pin. The server plans this much faster.
std::string ask_temp_objects();
// For lb::parse_setting_names().
std::string ask_setting_names();

// Nothing if the rows are not of the expected form.
std::optional<Findings>
parse_findings(const std::vector<std::vector<std::optional<std::string>>>& rows);

} // namespace weir::child

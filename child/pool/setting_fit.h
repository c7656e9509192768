// Which connections suit a session's custom parameters, and what a request does in a full pool
// whose idle connections do not. Pure.
//
// A connection keeps the name of such a parameter for life, so it suits only the sessions that set
// the same names. A request *converts* an idle connection if it gives it a further name, or has it
// replaced. Clients of two kinds would do that in turns, at one server login for each transaction.
// So a session converts once, and from then on waits for a busy connection that suits it.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "common/base/clock.h"
#include "parser/settings/custom_settings.h"

namespace weir::child {

enum class SettingFit : std::uint8_t {
  Suits,
  Lacks,   // the session can use it, but would give it a further name
  Foreign, // it has a name that must be NULL for the session
};

inline SettingFit setting_fit(parser::SettingBits has, parser::SettingBits sets,
                              parser::SettingBits unset) {
  if ((has & unset) != 0) return SettingFit::Foreign;
  return (sets & ~has) != 0 ? SettingFit::Lacks : SettingFit::Suits;
}

struct Conversion {
  bool is_first = true; // of the session, since it last set a new name
  Monotonic::duration waited{};
  Monotonic::duration unused_for{}; // the idle connection
  // Since a suitable connection of this child last came free. Nothing if the child has none.
  std::optional<Monotonic::duration> suitable_busy_for{};
  bool sibling_may_help = false; // by handing over a connection, which may suit
};

inline bool may_convert(const Conversion& facts) {
  // The suitable connections may be pinned, or in transactions that wait for this client.
  constexpr std::chrono::seconds kStalled{1};
  constexpr Milliseconds kSiblingPatience{500};
  // The load has shifted to the other kind of client.
  constexpr std::chrono::seconds kUnused{5};
  if (facts.is_first || facts.unused_for >= kUnused) return true;
  if (facts.suitable_busy_for)
    return facts.waited >= kStalled && *facts.suitable_busy_for >= kStalled;
  return !facts.sibling_may_help || facts.waited >= kSiblingPatience;
}

} // namespace weir::child

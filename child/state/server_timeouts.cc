#include "child/state/server_timeouts.h"

#include "common/config/units.h"

namespace weir::child {
namespace {

Milliseconds timeout_at(std::size_t index, const SessionState& state,
                        const TimeoutDefaults& defaults) {
  const SessionState::Current setting = state.current(kTimeoutParameters.at(index));
  const std::string_view fallback =
      setting.known && index < defaults.size() ? std::string_view(defaults[index]) : "";
  const std::string_view text = setting.value.value_or(fallback);
  return Milliseconds(text.empty() || text == "0" ? 0
                                                  : config::parse_integer(text, "ms").value_or(0));
}

} // namespace

ServerTimeouts server_timeouts(const SessionState& state, const TimeoutDefaults& defaults) {
  return {timeout_at(0, state, defaults), timeout_at(1, state, defaults),
          timeout_at(2, state, defaults)};
}

bool adopt_idle_default(const SessionState& state, std::string_view shown,
                        TimeoutDefaults& defaults) {
  constexpr std::size_t kIndex = 1;
  if (shown.empty() || defaults.size() <= kIndex || defaults[kIndex] == shown) return false;
  if (state.has_set(kTimeoutParameters[kIndex])) return false;
  const SessionState::Current own = state.current(kTimeoutParameters[kIndex]);
  if (!own.known || own.value) return false;
  defaults[kIndex] = shown;
  return true;
}

Milliseconds statement_timeout(const SessionState& state, const TimeoutDefaults& defaults) {
  return timeout_at(3, state, defaults);
}

Milliseconds statement_limit(const SessionState& state, const TimeoutDefaults& defaults) {
  const auto [shorter, longer] =
      std::minmax({timeout_at(3, state, defaults), timeout_at(4, state, defaults)});
  return shorter.count() > 0 ? shorter : longer;
}

} // namespace weir::child

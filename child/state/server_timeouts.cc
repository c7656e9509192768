#include "child/state/server_timeouts.h"

#include "common/config/units.h"

namespace weir::child {

ServerTimeouts server_timeouts(const SessionState& state, const TimeoutDefaults& defaults) {
  const auto timeout = [&](std::size_t index) {
    const SessionState::Current setting = state.current(kTimeoutParameters.at(index));
    const std::string_view fallback =
        setting.known && index < defaults.size() ? std::string_view(defaults[index]) : "";
    const std::string_view text = setting.value.value_or(fallback);
    return Milliseconds(
        text.empty() || text == "0" ? 0 : config::parse_integer(text, "ms").value_or(0));
  };
  return {timeout(0), timeout(1), timeout(2)};
}

} // namespace weir::child

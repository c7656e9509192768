// The parameters that drivers set for each session, such as application_name and TimeZone. Clients
// of different drivers differ in these alone, and take turns on a connection. Pure.
//
// None of them is read at the start of a transaction, or decides what a statement may access. So
// they can be set in the transaction of the read that needs them (rule 2).
#pragma once

#include <functional>
#include <optional>
#include <string_view>

#include "child/state/state_image.h"

namespace weir::child {

// Whether difference(from, to) sets and resets only such parameters.
bool differ_only_in_driver_settings(const StateImage* from, const StateImage* to);

// `to`, and those driver settings of `from` that `to` lacks and that repeat the default. Nothing if
// there are none. `is_default` gets the name in the spelling of ParameterStatus.
std::optional<StateImage>
with_repeated_defaults(const StateImage* from, const StateImage* to,
                       const std::function<bool(std::string_view)>& is_default);

} // namespace weir::child

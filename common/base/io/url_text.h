// The escapes of URLs.
#pragma once

#include <string>
#include <string_view>

namespace weir {

// Replaces each %XX with its byte. Anything else stays as it is.
std::string percent_decoded(std::string_view text);

} // namespace weir

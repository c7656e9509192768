#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace weir {

std::string base64_encode(std::string_view bytes);
// Nothing if TEXT is not base64, with its padding and without blanks.
std::optional<std::string> base64_decode(std::string_view text);

} // namespace weir

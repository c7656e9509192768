// The release number.
#pragma once

#include <string_view>

namespace weir {

// Such as "1.2.3". It is set in one place: project() in the top CMakeLists.txt.
std::string_view release_version();

} // namespace weir

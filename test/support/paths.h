// Where the tests find the source tree and what was built from it.
#pragma once

#include <string>

namespace weir::test {

std::string source_dir();
std::string binary_dir();
// As in the top CMakeLists.txt.
std::string project_version();

} // namespace weir::test

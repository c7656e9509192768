#include "test/support/paths.h"

namespace weir::test {

std::string source_dir() {
  return WEIR_SOURCE_DIR;
}
std::string binary_dir() {
  return WEIR_BINARY_DIR;
}
std::string project_version() {
  return WEIR_VERSION;
}

} // namespace weir::test

// Any file of discovered nodes yields numbers in range, and reads the same when it is rewritten.
#include <cstddef>
#include <cstdint>

#include "common/base/check.h"
#include "common/config/discovered.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace weir::config;
  const Discovered discovered = parse_discovered({reinterpret_cast<const char*>(data), size});
  for (const auto& [id, node] : discovered.nodes)
    WEIR_CHECK(id >= 0 && id < kNodeNumbers && node.server.port > 0);
  WEIR_CHECK(parse_discovered(discovered_text(discovered)) == discovered);
  return 0;
}

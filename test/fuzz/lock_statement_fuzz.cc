// A lock holder's statement is any client's text.
#include <cstdint>
#include <cstdlib>

#include "health/lock_chains.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string shown =
      weir::health::statement_without_values({reinterpret_cast<const char*>(data), size});
  if (shown.size() > 100 || shown.find_first_of("'\n") != std::string::npos) std::abort();
  return 0;
}

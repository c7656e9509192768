// Events that were read from any file can be written and read again.
#include <cstdint>
#include <cstdlib>

#include "monitor/event_file.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace weir::monitor;
  const auto events = parse_event_file({reinterpret_cast<const char*>(data), size}, 30);
  if (parse_event_file(event_file_text(events), 30) != events) std::abort();
  return 0;
}

// Any text -> a call of pg_cancel_backend() or pg_terminate_backend(), or none.
#include <cstdint>
#include <cstdlib>
#include <string>

#include "parser/signal_call.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  const auto call = weir::parser::read_signal_call(text);
  if (call != weir::parser::read_signal_call("BEGIN; /* a */ " + text, 1)) std::abort();
  if (call && (call->parameter > 0) == (call->pid > 0)) std::abort();
  return 0;
}

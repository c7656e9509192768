// Any text gives blocks or an error, and nothing but the blocks is passed on.
#include <cstddef>
#include <cstdint>

#include "common/base/check.h"
#include "common/base/tls/pem.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto blocks = weir::pem_blocks({"f", {data, data + size}}, weir::kPemCertificate);
  if (!blocks) return 0;
  for (const std::string& block : *blocks) WEIR_CHECK(block.starts_with("-----BEGIN "));
  return 0;
}

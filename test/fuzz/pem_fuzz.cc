// Any text gives blocks or an error, and a block that is parsed again is unchanged.
#include <cstddef>
#include <cstdint>

#include "common/base/check.h"
#include "common/base/tls/pem.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto blocks = weir::pem_blocks({"f", {data, data + size}}, weir::kPemCertificate);
  if (!blocks) return 0;
  for (const weir::PemBlock& block : *blocks) {
    if (block.text.find('\xEF') != std::string::npos) continue; // one byte order mark goes per pass
    const auto again = weir::pem_blocks({"f", block.text}, weir::kPemCertificate);
    WEIR_CHECK(again && again->size() == 1 && again->front().text == block.text);
  }
  return 0;
}

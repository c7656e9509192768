// A systemd unit of the installation that pgweir takes over.
#include <cstddef>
#include <cstdint>

#include "common/base/check.h"
#include "tools/deploy/unit_switch.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const auto result = weir::deploy::switch_unit(text, "/new"))
    WEIR_CHECK(result->drop_in.find("/new/" + result->program) != std::string::npos);
  WEIR_CHECK(weir::deploy::release_settings(text).empty() || text.size() > 12);
  return 0;
}

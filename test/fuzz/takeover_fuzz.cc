// A script or a systemd unit of the installation that pgweir takes over.
#include <cstddef>
#include <cstdint>

#include "common/base/check.h"
#include "tools/deploy/unit_switch.h"
#include "tools/doctor/script_needs.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  for (const std::string& program : weir::tools::script_needs(text, "/h").programs)
    WEIR_CHECK(!program.empty() && program.find('\0') == std::string::npos);
  if (const auto result = weir::deploy::switch_unit(text, "/new"))
    WEIR_CHECK(result->drop_in.find("/new/" + result->program) != std::string::npos);
  WEIR_CHECK(weir::deploy::release_settings(text).empty() || text.size() > 12);
  return 0;
}

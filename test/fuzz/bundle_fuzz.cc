// The input of "pgweir install": refused, or read back alike and without a path that leads outside.
#include <cstddef>
#include <cstdint>
#include <filesystem>

#include "common/base/check.h"
#include "tools/deploy/bundle.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace weir::deploy;
  const auto bundle = read_bundle({reinterpret_cast<const char*>(data), size});
  if (!bundle) return 0;
  WEIR_CHECK(read_bundle(bundle_text(*bundle)).value() == *bundle);
  for (const auto& [name, text] : bundle->files)
    WEIR_CHECK(
        (std::filesystem::path("/top") / name).lexically_normal().string().starts_with("/top/"));
  return 0;
}

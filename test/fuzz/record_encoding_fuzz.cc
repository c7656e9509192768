// Any bytes are either rejected or decode to a value that survives a round trip.
#include <array>
#include <cmath>

#include "common/base/check.h"
#include "common/base/record.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using Element = std::pair<std::string, std::optional<std::int64_t>>;
  using Value =
      std::tuple<bool, std::int32_t, double, std::vector<Element>, std::array<std::uint8_t, 2>>;
  const auto value = weir::record::decode<Value>({reinterpret_cast<const std::byte*>(data), size});
  if (!value) return 0;
  std::string bytes;
  weir::record::encode(bytes, *value);
  const bool is_nan = std::isnan(std::get<double>(*value));
  WEIR_CHECK(is_nan || weir::record::decode<Value>(weir::as_bytes(bytes)) == value);
  return 0;
}

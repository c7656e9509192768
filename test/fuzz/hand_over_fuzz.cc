// The records that another release sends in an upgrade.
#include "common/base/check.h"
#include "upgrade/generation.h"
#include "upgrade/session_transfer.h"

namespace {

template <typename Record> void check_round_trip(weir::Bytes bytes) {
  using weir::upgrade::encoded;
  const auto value = weir::record::decode<Record>(bytes);
  if (!value) return;
  const std::string once = encoded(*value);
  const auto again = weir::record::decode<Record>(weir::as_bytes(once));
  WEIR_CHECK(again && encoded(*again) == once);
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const weir::Bytes bytes(reinterpret_cast<const std::byte*>(data), size);
  check_round_trip<weir::upgrade::Generation>(bytes);
  check_round_trip<weir::upgrade::SessionBatch>(bytes);
  return 0;
}

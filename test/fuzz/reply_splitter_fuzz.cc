// A shared connection's replies end at the same places, whole and byte by byte.
#include <cstddef>
#include <cstdint>
#include <vector>

#include "child/read/reply_splitter.h"
#include "common/base/check.h"

namespace {

std::vector<std::size_t> reply_ends(weir::Bytes bytes, std::size_t first_size) {
  using enum weir::child::ReplySplitter::Kind;
  weir::child::ReplySplitter splitter;
  std::vector<std::size_t> ends;
  std::size_t taken = 0;
  for (std::size_t end = first_size; end <= bytes.size(); ++end) {
    while (taken < end) {
      const auto [kind, size] = splitter.next(bytes.first(end).subspan(taken));
      if (kind == NeedMore) break;
      if (kind == Invalid) return ends;
      taken += size;
      WEIR_CHECK(size > 0 && taken <= end);
      if (kind != LargePart) ends.push_back(taken);
    }
  }
  return ends;
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const weir::Bytes bytes(reinterpret_cast<const std::byte*>(data), size);
  WEIR_CHECK(reply_ends(bytes, size) == reply_ends(bytes, 0));
  return 0;
}

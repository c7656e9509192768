// A client's bytes give the same messages whether they arrive at once or one by one.
#include <cstddef>
#include <cstdint>

#include "child/protocol/batch_reader.h"
#include "common/base/check.h"

namespace {

using weir::child::BatchReader;

std::string read_all(weir::Bytes bytes, std::size_t step) {
  using enum BatchReader::Event;
  BatchReader reader;
  std::string forwarded;
  for (std::size_t at = 0; at < bytes.size(); at += step, reader.keep()) {
    reader.append(bytes.subspan(at, step));
    for (auto event = reader.next(); event != NeedMore; event = reader.next()) {
      if (event == Violation || event == Terminate) return forwarded;
      forwarded += weir::as_text(event == NewBatch ? reader.batch().bytes : reader.chunk());
      if (event == NewBatch) reader.consume(true);
    }
  }
  return forwarded;
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const weir::Bytes bytes(reinterpret_cast<const std::byte*>(data), size);
  const std::string whole = read_all(bytes, size);
  const std::string split = read_all(bytes, 1);
  WEIR_CHECK(weir::as_text(bytes).starts_with(whole) && weir::as_text(bytes).starts_with(split));
  // The names in an oversize message are read from what has arrived.
  WEIR_CHECK(size >= 1024 || whole == split);
  return 0;
}

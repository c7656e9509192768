#include "child/protocol/result_shape.h"

#include <boost/container_hash/hash.hpp>
#include <string_view>

#include "common/base/byte_reader.h"

namespace weir::child {

ResultShape shape_of(Bytes body) {
  ByteReader reader(body);
  std::size_t hash = 0;
  for (int columns = reader.i16(); columns > 0 && reader.ok(); --columns) {
    boost::hash_combine(hash, reader.cstring());
    reader.u32(); // table
    reader.i16(); // its column
    boost::hash_combine(hash, reader.u32());
    reader.i16(); // size
    reader.u32(); // modifier
    reader.i16(); // format
  }
  return reader.ok() ? hash | 1U : 0;
}

std::string changed_shape_error() {
  using namespace std::string_view_literals;
  constexpr std::string_view kFields =
      "SERROR\0VERROR\0C0A000\0Mcached plan must not change result type\0RRevalidateCachedQuery\0\0"sv;
  return std::string{'E', 0, 0, 0, kFields.size() + 4}.append(kFields);
}

} // namespace weir::child

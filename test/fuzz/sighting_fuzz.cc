// Any row of the sighting query yields a server that does not supersede itself. Each line is a
// cell.
#include <cstddef>
#include <cstdint>
#include <vector>

#include "common/base/check.h"
#include "common/base/endpoint.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::string_view text(reinterpret_cast<const char*>(data), size);
  std::vector<std::string_view> row;
  for (std::size_t end = 0; (end = text.find('\n')) != std::string_view::npos;) {
    row.push_back(text.substr(0, end));
    text.remove_prefix(end + 1);
  }
  const weir::ServerEndpoint found = weir::parse_sighting(row, "10.0.0.5", 5432);
  WEIR_CHECK(found.server.id >= 0 && !weir::describe(found.server).empty());
  WEIR_CHECK(standing_of(found.server, found, weir::Purpose::Writer) == weir::Standing::Current);
  return 0;
}

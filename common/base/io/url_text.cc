#include "common/base/io/url_text.h"

#include <event2/http.h>

#include <cstdlib>
#include <memory>

namespace weir {

std::string percent_decoded(std::string_view text) {
  std::size_t size = 0;
  const std::unique_ptr<char, decltype(&std::free)> decoded(
      evhttp_uridecode(std::string(text).c_str(), 0, &size), &std::free);
  return decoded != nullptr ? std::string(decoded.get(), size) : std::string();
}

} // namespace weir

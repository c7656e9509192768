#include "pcp/client/pass_file.h"

#include <algorithm>

namespace weir::pcp {
namespace {

// Takes a field and the colon behind it off LINE. Nothing: there is no colon.
std::optional<std::string> take_field(std::string_view& line) {
  std::string field;
  for (std::size_t i = 0; i < line.size(); ++i) {
    if (line[i] == ':') {
      line.remove_prefix(i + 1);
      return field;
    }
    if (line[i] == '\\' && i + 1 < line.size()) ++i;
    field += line[i];
  }
  return std::nullopt;
}

std::string unescaped(std::string_view text) {
  std::string plain;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\\' && i + 1 < text.size()) ++i;
    plain += text[i];
  }
  return plain;
}

bool fits(const std::optional<std::string>& field, std::string_view value) {
  return field && (*field == "*" || *field == value);
}

} // namespace

std::optional<std::string> password_in(std::string_view text, std::string_view host, int port,
                                       std::string_view user) {
  const std::string port_text = std::to_string(port);
  while (!text.empty()) {
    const std::size_t end = std::min(text.find('\n'), text.size());
    std::string_view line = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (line.starts_with('#')) continue;
    // All three are taken off in any case.
    const bool host_fits = fits(take_field(line), host);
    const bool port_fits = fits(take_field(line), port_text);
    if (fits(take_field(line), user) && host_fits && port_fits) return unescaped(line);
  }
  return std::nullopt;
}

} // namespace weir::pcp

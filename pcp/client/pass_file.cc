#include "pcp/client/pass_file.h"

#include "common/base/text_lines.h"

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
  for (std::string_view line : text_lines(text)) {
    if (line.starts_with('#')) continue;
    // All three are taken off in any case.
    const bool host_fits = fits(take_field(line), host);
    const bool port_fits = fits(take_field(line), port_text);
    if (fits(take_field(line), user) && host_fits && port_fits) return unescaped(line);
  }
  return std::nullopt;
}

} // namespace weir::pcp

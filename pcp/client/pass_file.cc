#include "pcp/client/pass_file.h"

#include "common/base/text_lines.h"

namespace weir::pcp {
namespace {

// Removes a field and its colon from LINE. The password is the rest of the line, with any colons.
// Nothing: another field has no colon.
std::optional<std::string> take_field(std::string_view& line, bool is_password = false) {
  std::string field;
  for (std::size_t i = 0; i < line.size(); ++i) {
    if (line[i] == ':' && !is_password) {
      line.remove_prefix(i + 1);
      return field;
    }
    if (line[i] == '\\' && i + 1 < line.size()) ++i;
    field += line[i];
  }
  return is_password ? std::optional(field) : std::nullopt;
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
    if (fits(take_field(line), host) && fits(take_field(line), port_text) &&
        fits(take_field(line), user))
      return take_field(line, true);
  }
  return std::nullopt;
}

} // namespace weir::pcp

#include "pcp/messages/credentials.h"

#include <cstddef>

#include "common/auth/md5_password.h"
#include "common/base/ascii.h"
#include "common/base/text_lines.h"

namespace weir::pcp {
namespace {

constexpr std::size_t kPrefix = 3; // "md5", which PCP leaves out

std::optional<std::string> without_prefix(const std::optional<std::string>& hash) {
  return hash ? std::optional(hash->substr(kPrefix)) : std::nullopt;
}

} // namespace

std::optional<std::string> stored_hash(std::string_view text, std::string_view user) {
  for (std::string_view line : text_lines(text)) {
    line = without_trailing_blanks(line);
    const std::size_t colon = line.rfind(':');
    if (line.starts_with('#') || colon == std::string_view::npos || line.substr(0, colon) != user)
      continue;
    const std::string hash = lower(line.substr(colon + 1));
    return auth::is_md5_hash("md5" + hash) ? std::optional(hash) : std::nullopt;
  }
  return std::nullopt;
}

std::optional<std::string> password_hash(std::string_view password) {
  return without_prefix(auth::md5_hash(password, {}));
}

std::optional<std::string> login_digest(std::string_view password_hash, std::string_view user,
                                        std::string_view salt) {
  const auto hash = auth::md5_hash(password_hash, user);
  return hash ? without_prefix(auth::md5_response(*hash, salt)) : std::nullopt;
}

} // namespace weir::pcp

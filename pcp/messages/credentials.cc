#include "pcp/messages/credentials.h"

#include <cstddef>

#include "common/auth/md5_password.h"

namespace weir::pcp {
namespace {

constexpr std::size_t kPrefix = 3; // "md5", which PCP leaves out

std::optional<std::string> without_prefix(const std::optional<std::string>& hash) {
  return hash ? std::optional(hash->substr(kPrefix)) : std::nullopt;
}

} // namespace

std::optional<std::string> password_hash(std::string_view password) {
  return without_prefix(auth::md5_hash(password, {}));
}

std::optional<std::string> login_digest(std::string_view password_hash, std::string_view user,
                                        std::string_view salt) {
  const auto hash = auth::md5_hash(password_hash, user);
  return hash ? without_prefix(auth::md5_response(*hash, salt)) : std::nullopt;
}

} // namespace weir::pcp

#include "common/security/service_password.h"

#include <fmt/format.h>

#include "common/auth/verifier.h"

namespace weir::auth {
namespace {

tl::unexpected<Error> unusable_password(std::string_view where, std::string_view why) {
  return invalid_setting(fmt::format("the password in {} {}", where, why));
}

Result<std::string> clear_text(const Secret& secret, std::string_view where) {
  if (secret.kind() != Secret::Kind::Plain)
    return unusable_password(where,
                             "is a hash, but a clear-text or AES-encrypted password is required");
  return secret.plain();
}

} // namespace

Result<std::string> service_password(const PasswordFile& file, const std::string& user,
                                     const std::string& own, std::string_view key) {
  if (!own.empty()) {
    const auto secret = Secret::parse(own, key);
    if (secret) return clear_text(*secret, "the configuration");
    return unusable_password("the configuration", "cannot be read: " + secret.error().one_line());
  }
  const auto found = file.users.find(user);
  if (user.empty() || found == file.users.end()) return std::string();
  const PasswordFile::Entry& entry = found->second;
  if (!entry.error.empty()) return unusable_password(file.path, "cannot be read: " + entry.error);
  return entry.secret ? clear_text(*entry.secret, file.path) : std::string();
}

} // namespace weir::auth

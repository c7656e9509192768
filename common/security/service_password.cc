#include "common/security/service_password.h"

#include <fmt/format.h>

#include "common/auth/md5_password.h"
#include "common/auth/verifier.h"

namespace weir::auth {
namespace {

std::unexpected<Error> unusable_password(std::string_view where, std::string_view why) {
  return invalid_setting(fmt::format("the password in {} {}", where, why));
}

Result<ServicePassword> usable_password(const Secret& secret, std::string_view where) {
  if (secret.kind() == Secret::Kind::Scram)
    return unusable_password(where, "is a SCRAM verifier, with which no client can log in");
  return service_password(secret);
}

} // namespace

ServicePassword service_password(const Secret& secret) {
  if (secret.kind() == Secret::Kind::Scram) return {};
  if (secret.kind() == Secret::Kind::Md5) return {.md5_hash = secret.md5_hash()};
  return {secret.plain(), is_md5_hash(secret.plain()) ? secret.plain() : ""};
}

Result<ServicePassword> service_password(const PasswordFile& file, const std::string& user,
                                         const std::string& own, std::string_view key) {
  if (!own.empty()) {
    const auto secret = Secret::parse(own, key);
    if (secret) return usable_password(*secret, "the configuration");
    return unusable_password("the configuration", "cannot be read: " + secret.error().one_line());
  }
  const PasswordFile::Entry* found = file.entry(user);
  if (user.empty() || found == nullptr) return ServicePassword();
  const PasswordFile::Entry& entry = *found;
  if (!entry.error.empty()) return unusable_password(file.path, "cannot be read: " + entry.error);
  return entry.secret ? usable_password(*entry.secret, file.path) : ServicePassword();
}

} // namespace weir::auth

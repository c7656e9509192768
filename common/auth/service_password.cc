#include "common/auth/service_password.h"

#include <fmt/format.h>

#include <fstream>
#include <sstream>

#include "common/auth/verifier.h"
#include "common/base/sqlstate.h"
#include "common/config/userlist.h"

namespace weir::auth {
namespace {

Result<std::string> clear_text(const std::string& stored, std::string_view key,
                               std::string_view where) {
  const auto secret = Secret::parse(stored, key);
  if (secret && secret->kind() == Secret::Kind::Plain) return secret->plain();
  return fail(make_error(
      sqlstate::kInvalidParameterValue,
      fmt::format("in {} it {}", where,
                  secret ? "is a hash" : "cannot be read: " + secret.error().one_line())));
}

} // namespace

Result<std::string> service_password(const config::Config& config, const std::string& user,
                                     const std::string& own, std::string_view key) {
  if (!own.empty()) return clear_text(own, key, "the configuration");
  if (user.empty() || config.pool_passwd.empty()) return std::string();
  std::ifstream file(config.resolve_path(config.pool_passwd));
  std::ostringstream text;
  if (file) text << file.rdbuf();
  for (const auto& [name, secret] : config::parse_userlist(text.str()).users) {
    if (name == user) return clear_text(secret, key, config.pool_passwd);
  }
  return std::string();
}

} // namespace weir::auth

#include "common/security/token_source.h"

#include <algorithm>

#include "common/config/config.h"

namespace weir::security {

bool uses_token(const config::Config& config, const std::string& user) {
  const auto& users = config.server_password_users;
  return !config.server_password_command.empty() && !user.empty() &&
         (users.empty() || std::ranges::count(users, user) > 0);
}

bool may_use_token(const config::Config& config, const std::string& server_user,
                   TokenClient client) {
  const bool is_named =
      client.forced_user || client.in_password_file || !config.server_password_users.empty();
  return uses_token(config, server_user) && (!client.trusted || is_named);
}

TokenSource TokenSource::for_user(const config::Config& config, const std::string& user) const {
  if (!uses_token(config, user)) return {};
  // The command may first have to wait for other runs.
  return {table, parent, std::chrono::seconds(2 * config.server_password_command_timeout + 1)};
}

} // namespace weir::security

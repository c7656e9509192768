#include "parent/token_command.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/sqlstate.h"
#include "common/command/placeholders.h"

namespace weir::parent {

command::Order token_order(const config::Config& config, const shmem::TokenKey& key) {
  return {.line = fmt::format("exec 2>/dev/null; export PGWEIR_SERVER_HOST={} "
                              "PGWEIR_SERVER_PORT={} PGWEIR_SERVER_USER={}\n{}",
                              command::quoted(key.host), key.port, command::quoted(key.user),
                              config.server_password_command),
          .purpose = command::Purpose::Answer,
          .limit = std::chrono::seconds(config.server_password_command_timeout)};
}

Result<std::string> read_token(const command::Outcome& outcome) {
  const auto unusable = [](std::string problem) {
    return fail(make_error(sqlstate::kCannotConnectNow, std::move(problem)));
  };
  if (!outcome.ok()) return unusable(outcome.problem);
  std::string token = outcome.output;
  while (token.ends_with('\n') || token.ends_with('\r')) token.pop_back();
  if (token.empty()) return unusable("printed nothing");
  if (token.find('\n') != std::string::npos) return unusable("printed more than one line");
  if (token.find('\0') != std::string::npos) return unusable("printed a zero byte");
  if (token.size() > shmem::ServerTokens::kMaxTokenBytes)
    return unusable(fmt::format("printed more than {} bytes", shmem::ServerTokens::kMaxTokenBytes));
  return token;
}

Result<std::string> fetch_token_blocking(const config::Config& config, const shmem::TokenKey& key) {
  Result<std::string> token = read_token(command::run_and_wait(token_order(config, key)));
  if (!token) token.error().message.insert(0, "server_password_command ");
  return token;
}

} // namespace weir::parent

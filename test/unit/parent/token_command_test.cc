// What server_password_command is given, and what it may print.
#include <gtest/gtest.h>

#include "parent/token_command.h"

namespace weir::parent {
namespace {

std::string token_of(const std::string& command, const std::string& user = "ann") {
  config::Config config;
  config.server_password_command = command;
  config.server_password_command_timeout = 10;
  const Result<std::string> token = fetch_token_blocking(config, {"db.example", 5433, user});
  return token ? *token : token.error().message;
}

TEST(TokenCommand, GetsTheKeyAsData) {
  const std::string user = "o'b \"$(echo x)\" `echo y`; \\ %s";
  EXPECT_EQ(
      token_of(
          R"(printf '%s:%s/%s\r\n' $PGWEIR_SERVER_HOST $PGWEIR_SERVER_PORT "$PGWEIR_SERVER_USER")",
          user),
      "db.example:5433/" + user);
}

TEST(TokenCommand, ErrorsDoNotQuoteTheOutput) {
  for (const auto& [command, problem] : std::vector<std::pair<std::string, std::string>>{
           {"echo secret; exit 3", "ended with exit code 3"},
           {"echo", "printed nothing"},
           {"echo secret; echo secret", "printed more than one line"},
           {"printf 'secret\\000'", "printed a zero byte"},
           {"printf %016385d 0", "printed more than 16384 bytes"}})
    EXPECT_EQ(token_of(command), "server_password_command " + problem);
  EXPECT_EQ(token_of("printf %016384d 0").size(), 16384U);
}

} // namespace
} // namespace weir::parent

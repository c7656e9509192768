#include "common/admin/pooler_rules.h"

#include <gtest/gtest.h>

#include "child/admin/console_command.h"
#include "common/config/pgbouncer.h"

namespace weir::admin {
namespace {

// Runs the commands. Returns the first error, or which of the databases a and b are paused.
std::string paused_after(const std::vector<std::string>& commands) {
  config::Config config = config::default_config(config::Dialect::PgBouncer);
  config.settings.databases["a"].host = config.settings.databases["b"].host = "h";
  const auto state = std::make_unique<shmem::PoolerState>();
  for (const std::string& text : commands) {
    const Result<ConsoleCommand> command = parse_console(text);
    if (!command) return command.error().message;
    shmem::PoolerRequest request;
    request.action = command->pooler;
    request.name.assign(command->database);
    if (const Status done = apply_request(*state, request, config, 1); !done)
      return done.error().message;
  }
  return std::string(state->paused("a") ? "a" : "") + (state->paused("b") ? "b" : "");
}

TEST(PoolerRules, Sequences) {
  const std::vector<std::pair<std::vector<std::string>, std::string>> cases = {
      {{"PAUSE"}, "ab"},
      {{"pause a;"}, "a"},
      {{"PAUSE a", "PAUSE", "RESUME"}, "a"},
      {{"PAUSE", "PAUSE a"}, "already suspended/paused"},
      {{"KILL", "RESUME b"}, "a"},
      {{"KILL", "RESUME b", "KILL"}, "ab"},
      {{"KILL \"a\"", "RESUME a"}, ""},
      {{"RESUME"}, "pooler is not paused/suspended"},
      {{"RESUME a"}, "database a is not paused"},
      {{"PAUSE c"}, "no such database: c"},
      {{"PAUSE pgbouncer"}, "cannot pause admin db: pgbouncer"},
      {{"PAUSE a", "SUSPEND"}, "cannot suspend with paused databases"},
      {{"SHUTDOWN WAIT_FOR_CLIENTS"}, ""},
      {{"SHUTDOWN WAIT_FOR_SERVERS", "SHUTDOWN WAIT_FOR_CLIENTS"}, "ab"},
      {{"SHUTDOWN WAIT_FOR_SERVERS", "RESUME"}, "pooler is shutting down"},
      {{"ENABLE"}, "a database is required"}};
  for (const auto& [commands, expected] : cases)
    EXPECT_EQ(paused_after(commands), expected) << commands.back();
}

} // namespace
} // namespace weir::admin

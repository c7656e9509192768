#include "common/admin/statement_limits.h"

#include <gtest/gtest.h>

#include "child/admin/console_command.h"
#include "common/admin/pooler_rules.h"
#include "common/config/loader.h"

namespace weir::admin {
namespace {

TEST(StatementLimits, commands_are_parsed_or_say_what_is_wrong) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"LIMIT STATEMENT 00000000000000fF TO 3;", "255 3"},
      {"limit statement '00000000000000ff' to 0", "255 0"},
      {"LIMIT STATEMENT 00000000000000ff TO none", "255 -1"},
      {"LIMIT STATEMENT 00000000000000ff TO DEFAULT", "255 -2"},
      {"CANCEL STATEMENT 00000000000000ff", "255 0"},
      {"LIMIT STATEMENT ff TO 3", "invalid fingerprint \"ff\""},
      {"LIMIT STATEMENT 0000000000000000 TO 3", "invalid fingerprint"},
      {"LIMIT STATEMENT 0x000000000000ff TO 3", "invalid fingerprint"},
      {"CANCEL STATEMENT 00000000000000fg", "invalid fingerprint"},
      {"LIMIT STATEMENT 00000000000000ff TO -1", "invalid limit \"-1\""},
      {"LIMIT STATEMENT 00000000000000ff TO 1.5", "invalid limit"},
      {"LIMIT STATEMENT 00000000000000ff TO 99999999999", "invalid limit"},
      {"LIMIT STATEMENT 00000000000000ff", "invalid command"},
      {"CANCEL CLIENT x", "invalid command"},
      {"CANCEL", "invalid command"}};
  for (const auto& [text, expected] : cases) {
    const Result<ConsoleCommand> command = parse_console(text);
    const std::string got = command ? std::to_string(command->statement.fingerprint) + ' ' +
                                          std::to_string(command->statement.calls)
                                    : command.error().message;
    EXPECT_TRUE(got.starts_with(expected)) << text << ": " << got;
    EXPECT_TRUE(!command || command->needs_admin()) << text;
  }
}

TEST(StatementLimits, a_full_table_refuses_a_new_limit_and_keeps_the_others) {
  const config::Config config = config::default_config(config::Dialect::PgBouncer);
  EXPECT_FALSE(config.fair_pool_sharing);
  const auto state = std::make_unique<shmem::PoolerState>();
  const auto limit = [&](std::uint64_t fingerprint, std::int32_t calls) {
    shmem::PoolerRequest request;
    request.action = shmem::PoolerAction::LimitStatement;
    request.statement = {fingerprint, calls};
    return apply_request(*state, request, config, 1).has_value();
  };
  const std::size_t room = state->statement_limits.size();
  for (std::uint64_t one = 1; one <= room; ++one) ASSERT_TRUE(limit(one, 5));
  EXPECT_FALSE(limit(room + 1, 5));
  EXPECT_TRUE(limit(1, 6));
  EXPECT_TRUE(limit(2, shmem::StatementOverride::kDefault));
  EXPECT_TRUE(limit(room + 1, 5));
  const std::vector<EffectiveLimit> limits = effective_limits(config, *state);
  EXPECT_EQ(limits.size(), room);
  EXPECT_EQ(limits.front(), (EffectiveLimit{1, 6, true}));
}

} // namespace
} // namespace weir::admin

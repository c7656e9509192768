#include "child/protocol/crash_rule.h"

#include <gtest/gtest.h>

#include <vector>

namespace weir::child {
namespace {

TEST(CrashRule, the_health_checks_give_the_cause) {
  using enum LossCause;
  struct Row {
    std::int64_t alive_at, gone_at, crashed_at, asked_at;
    LossCause cause;
  };
  const Row rows[] = {{900, 0, 0, 900, Unknown},      {2100, 0, 2010, 900, Unknown},
                      {2300, 0, 0, 2300, Connection}, {2300, 500, 400, 2300, Connection},
                      {2300, 0, 2010, 900, Crash},    {2300, 0, 0, 0, Crash},
                      {900, 2010, 0, 900, Server},    {2300, 2020, 2010, 2300, Server}};
  for (const Row& row : rows) {
    shmem::Observation seen;
    seen.alive_at_ms = row.alive_at;
    seen.gone_at_ms = row.gone_at;
    seen.crashed_at_ms = row.crashed_at;
    seen.asked_at_ms = row.asked_at;
    EXPECT_EQ(find_cause({.sent_at_ms = 1000, .lost_at_ms = 2000}, seen), row.cause) << &row - rows;
  }
}

TEST(CrashRule, a_statement_is_repeated_once_and_not_on_the_primary) {
  using enum LossCause;
  using enum Repetition;
  const auto standby = [](LossCause cause) {
    return SuddenLoss{.died_itself = true, .cause = cause};
  };
  const auto primary = [](LossCause cause, bool died_itself) {
    return SuddenLoss{.on_primary = true, .died_itself = died_itself, .cause = cause};
  };
  const std::pair<std::vector<SuddenLoss>, Repetition> rows[] = {
      {{}, Anywhere},
      {{standby(Unknown)}, OnStandbyForNow},
      {{standby(Crash)}, OnStandby},
      {{standby(Server), standby(Connection), standby(Server)}, Anywhere},
      {{standby(Crash), standby(Unknown)}, Undecided},
      {{standby(Crash), standby(Server)}, OnStandby},
      {{standby(Crash), standby(Crash)}, Never},
      {{primary(Unknown, true)}, Undecided},
      {{primary(Crash, true)}, Never},
      {{primary(Server, true)}, Anywhere},
      {{primary(Crash, false)}, Anywhere},
      {{primary(Crash, false), standby(Crash)}, Never}};
  for (const auto& row : rows) EXPECT_EQ(judge_repetition(row.first), row.second) << &row - rows;
}

} // namespace
} // namespace weir::child

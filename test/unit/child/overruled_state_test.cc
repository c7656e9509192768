#include "child/state/overruled_state.h"

#include <gtest/gtest.h>

#include "parser/classify.h"

namespace weir::child {
namespace {

// What TEXT overrules, names between blanks; "all", or "" for nothing.
std::string overruled(const std::string& text) {
  const parser::StatementFacts facts = parser::classify(text);
  StatementList statements;
  for (const parser::Statement& statement : facts.statements) statements.push_back(&statement);
  const OverruledState overruled = overruled_by(statements);
  if (overruled.all) return "all";
  std::string names;
  for (const std::string& name : overruled.parameters) (names += names.empty() ? "" : " ") += name;
  return names;
}

TEST(OverruledState, by_what_takes_settings_back_or_sets_them_anew) {
  const std::vector<std::pair<const char*, const char*>> table = {
      {"RESET ROLE", "role"},
      {"SET ROLE other", "role"},
      {"SET ROLE NONE", "role"},
      {"SET LOCAL ROLE other", "role"},
      {"RESET SESSION AUTHORIZATION", "session_authorization role"},
      {"SET SESSION AUTHORIZATION DEFAULT; SELECT 1", "session_authorization role"},
      {"RESET work_mem", "work_mem"},
      {"SET work_mem FROM CURRENT", ""},
      {"DISCARD ALL", "all"},
      {"DISCARD TEMP", ""},
      {"RESET ALL", "all"},
      {"ROLLBACK", "all"},
      {"COMMIT", "all"},
      {"SELECT 1", ""},
      {"SELECT 1; RESET ROLE", ""},
      {"BEGIN", ""},
      // The role is still the old one for what follows.
      {"RESET ALL; SELECT 1", ""},
      {"ROLLBACK; SELECT 1", ""},
      {"SET LOCAL ROLE other; COMMIT; SELECT 1", ""},
      {"SET LOCAL ROLE other; COMMIT AND CHAIN", ""},
      {"RESET ROLE; SELECT 1; COMMIT", "role"},
  };
  for (const auto& [text, expected] : table) EXPECT_EQ(overruled(text), expected) << text;
}

TEST(OverruledState, names) {
  EXPECT_TRUE((OverruledState{false, {"role"}}).has("role"));
  EXPECT_FALSE((OverruledState{false, {"role"}}).has("work_mem"));
  EXPECT_TRUE((OverruledState{true, {}}).has("work_mem"));
  EXPECT_TRUE(OverruledState{}.none());
}

} // namespace
} // namespace weir::child

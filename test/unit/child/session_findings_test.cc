#include "child/state/session_findings.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "parser/classify.h"

namespace weir::child {
namespace {

using Rows = std::vector<std::vector<std::optional<std::string>>>;
using Found = SessionState::Found;

TEST(SessionFindings, rows) {
  const auto found = parse_findings({{"set", "DateStyle", "ISO, MDY"},
                                     {"unset", "work_mem", std::nullopt},
                                     {"own", "app.x", "7"},
                                     {"user", "session_authorization", std::nullopt},
                                     {"role", "role", "none"},
                                     {"lock", "", ""},
                                     {"prepared", "Xx", ""}});
  ASSERT_TRUE(found);
  EXPECT_EQ(found->parameters, (std::vector<Found>{{"datestyle", "ISO, MDY"},
                                                   {"work_mem", std::nullopt},
                                                   {"app.x", "7"},
                                                   {"session_authorization", std::nullopt},
                                                   {"role", std::nullopt}}));
  EXPECT_TRUE(found->session_locks);
  EXPECT_FALSE(found->temp_objects || found->listens || found->hold_cursors);
  EXPECT_EQ(found->prepared, std::vector<std::string>{"Xx"});
}

TEST(SessionFindings, each_kind_of_pin) {
  const std::vector<std::optional<std::string>> last{"role", "role", "someone"};
  EXPECT_TRUE(parse_findings({{"temp", "", ""}, last})->temp_objects);
  EXPECT_TRUE(parse_findings({{"listen", "", ""}, last})->listens);
  EXPECT_TRUE(parse_findings({{"cursor", "", ""}, last})->hold_cursors);
  EXPECT_EQ(parse_findings({last})->parameters, (std::vector<Found>{{"role", "someone"}}));
}

TEST(SessionFindings, other_rows_are_refused) {
  for (const Rows& rows : {Rows{}, Rows{{"role", "role"}}, Rows{{"role", "role", std::nullopt}},
                           Rows{{"other", "", ""}, {"role", "role", "none"}},
                           Rows{{std::nullopt, "", ""}}, Rows{{"set", "x", "1"}}}) {
    EXPECT_FALSE(parse_findings(rows));
  }
}

TEST(SessionFindings, the_question_quotes_what_it_is_told) {
  const std::vector<std::string> names{"app.x", "it's"};
  const std::string question = ask_findings(names, "o'neill");
  EXPECT_NE(question.find("ARRAY[E'app.x', E'it''s']"), std::string::npos) << question;
  EXPECT_NE(question.find("E'o''neill'"), std::string::npos);
  EXPECT_NE(ask_findings({}, "a").find("ARRAY[]::pg_catalog.text[]"), std::string::npos);
}

// --- what a session makes of it

SessionState after(const std::vector<std::string>& texts, SessionState::Parameters startup = {}) {
  SessionState state;
  state.set_startup_parameters(std::move(startup));
  for (const std::string& text : texts) {
    const parser::StatementFacts facts = parser::classify(text);
    for (const parser::Statement& statement : facts.statements)
      state.on_completed(statement, "SET");
    state.on_ready('I', false);
  }
  return state;
}

std::vector<std::string> statements(const SessionState& state) {
  return state.difference(0).statements;
}

TEST(Adopt, what_code_has_set_is_replayed) {
  SessionState state = after({"SET work_mem = '3MB'"});
  const StateVersion before = state.version();
  EXPECT_EQ(state.adopt({{"work_mem", "3MB"},
                         {"role", std::nullopt},
                         {"app.none", ""},
                         {"app.null", std::nullopt}}),
            before);
  EXPECT_EQ(state.version(), before) << "nothing was new";
  const StateVersion reached =
      state.adopt({{"work_mem", "5MB"}, {"app.x", "it's"}, {"role", "someone"}});
  EXPECT_EQ(reached, state.version());
  EXPECT_EQ(statements(state),
            (std::vector<std::string>{"SELECT pg_catalog.set_config(E'work_mem', E'5MB', false)",
                                      "SELECT pg_catalog.set_config(E'app.x', E'it''s', false)",
                                      "SELECT pg_catalog.set_config(E'role', E'someone', false)"}));
  EXPECT_EQ(state.literal("work_mem"), "5MB");
  EXPECT_TRUE(state.saved()) << "nothing of it is under way";
  state.adopt({{"work_mem", std::nullopt}, {"app.x", "it's"}, {"role", std::nullopt}});
  EXPECT_EQ(statements(state),
            std::vector<std::string>{"SELECT pg_catalog.set_config(E'app.x', E'it''s', false)"});
}

TEST(Adopt, startup_values_are_what_a_reset_returns_to) {
  SessionState state = after({}, {{"work_mem", "3MB"}});
  const StateVersion before = state.version();
  EXPECT_EQ(state.adopt({{"work_mem", "3MB"}}), before);
  // Code has reset it: the connection has the server's own value, which a connection of the
  // client's would not have.
  const StateVersion reached = state.adopt({{"work_mem", std::nullopt}});
  EXPECT_LT(reached, state.version());
  EXPECT_EQ(state.difference(reached).parameters, (SessionState::Parameters{{"work_mem", "3MB"}}));
  EXPECT_FALSE(state.owes_startup());
}

// The limit that the question was asked without is the session's own.
TEST(SessionFindings, lifted_limit) {
  const auto found = parse_findings({{"lifted", "statement_timeout", "1ms", "0"},
                                     {"set", "statement_timeout", "0"},
                                     {"set", "work_mem", "3MB"},
                                     {"role", "role", "none"}});
  ASSERT_TRUE(found);
  EXPECT_EQ(found->parameters,
            (std::vector<SessionState::Found>{
                {"statement_timeout", "1ms"}, {"work_mem", "3MB"}, {"role", std::nullopt}}));
}

} // namespace
} // namespace weir::child

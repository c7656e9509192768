#include "child/state/parse_settings.h"

#include <gtest/gtest.h>

#include "parser/classify.h"

namespace weir::child {
namespace {

SessionState after(const std::string& text) {
  SessionState state;
  const parser::StatementFacts facts = parser::classify(text);
  for (const parser::Statement& statement : facts.statements) state.on_completed(statement, "SET");
  state.on_ready('I', false);
  return state;
}

TEST(ParseSettings, only_what_bears_on_a_text) {
  EXPECT_EQ(settings_for_parse(SessionState{}), "");
  EXPECT_EQ(settings_for_parse(after("SET work_mem = '3MB'")), "");
  EXPECT_EQ(settings_for_parse(after("SET timezone = 'UTC'; SET datestyle = 'German'")),
            "datestyle=German\ntimezone=UTC\n");
  EXPECT_EQ(settings_for_parse(after("SET search_path = \"A\", b")), "search_path=\"A\", b\n");
  EXPECT_EQ(settings_for_parse(after("SET datestyle = SQL, DMY")), std::nullopt)
      << "such a list is not kept as one value";
}

TEST(ParseSettings, of_the_transaction) {
  SessionState state;
  const auto run = [&state](const std::string& text) {
    const parser::StatementFacts facts = parser::classify(text);
    for (const parser::Statement& statement : facts.statements)
      state.on_completed(statement, text == "COMMIT" ? "COMMIT" : "SET");
    return settings_for_parse(state);
  };
  run("SET timezone = 'UTC'; BEGIN");
  EXPECT_EQ(run("SET LOCAL work_mem = '3MB'"), "timezone=UTC\n");
  EXPECT_EQ(run("SET LOCAL timezone = 'Japan'; SAVEPOINT s"), "timezone=Japan\n");
  EXPECT_EQ(run("SET LOCAL timezone TO DEFAULT"), "");
  EXPECT_EQ(run("ROLLBACK TO s"), "timezone=Japan\n");
  EXPECT_EQ(run("SET timezone = 'Cuba'"), "timezone=Cuba\n");
  EXPECT_EQ(run("SET LOCAL datestyle = SQL, DMY"), std::nullopt);
  EXPECT_EQ(run("RESET ALL"), "");
  EXPECT_EQ(run("SET LOCAL timezone = 'Japan'; SET intervalstyle = 'iso_8601'"),
            "intervalstyle=iso_8601\ntimezone=Japan\n");
  EXPECT_EQ(run("COMMIT"), "intervalstyle=iso_8601\n");
}

TEST(ParseSettings, prepares_as_it_was_read) {
  const std::string text = as_then("(messages)", "datestyle=it's\nsearch_path=a, b\n", false);
  EXPECT_NE(text.find("set_config(E'datestyle', E'it''s', true)"), std::string::npos) << text;
  EXPECT_NE(text.find("set_config(E'search_path', E'a, b', true)"), std::string::npos) << text;
  EXPECT_NE(text.find("SET LOCAL \"timezone\" TO DEFAULT"), std::string::npos) << text;
  EXPECT_LT(text.find("client_encoding"), text.find("search_path")) << "values are read in it";
  EXPECT_LT(text.find("session_authorization"), text.find("\"role\"")) << "it takes the role back";
  EXPECT_LT(text.find("xmloption"), text.find("(messages)"));
  const std::string in_block = as_then("(messages)", "", true);
  EXPECT_LT(in_block.find("SAVEPOINT pgweir_prepares"), in_block.find("SET LOCAL")) << in_block;
  EXPECT_LT(in_block.find("(messages)"), in_block.find("ROLLBACK TO pgweir_prepares")) << in_block;
}

TEST(ParseSettings, as_a_server_tells_them) {
  std::vector<std::optional<std::string>> row(14, "x");
  const auto settings = settings_of_rows({row});
  ASSERT_TRUE(settings);
  EXPECT_TRUE(settings->starts_with("client_encoding=x\n") &&
              settings->ends_with("\nxmloption=x\n"))
      << *settings;
  row.back().reset();
  EXPECT_FALSE(settings_of_rows({row}) || settings_of_rows({}));
}

} // namespace
} // namespace weir::child

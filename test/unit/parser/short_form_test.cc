#include "parser/short_form.h"

#include <gtest/gtest.h>

#include <random>

#include "parser/classify.h"
#include "parser/facts_cache.h"

namespace weir::parser {
namespace {

std::string without_blanks(std::string text) {
  std::erase(text, ' ');
  return text;
}

TEST(ShortForm, drops_values_and_repeated_items) {
  const std::pair<const char*, const char*> rows[] = {
      {"a IN (5, 6, 7, 8, $9)", "a IN (1, 1, $1)"},
      {"VALUES (2, E'\\'', 3), (4, $$x$$, 5), (6, 'y', 7), (8, 'z', 9), (0)",
       "VALUES (1, '1', 1), (1, 1), (1)"},
      {"CASE WHEN a THEN 2 WHEN b THEN 3 WHEN a THEN 4 WHEN c THEN 5 END",
       "CASE WHEN a THEN 1 WHEN b THEN 1 WHEN c THEN 1 END"},
      {"f(nullif(a, 2), nullif(a, 3))", "f(nullif(a, 1), nullif(a, 1))"},
      // A name alone can be a column in one place and a table in another.
      {"SELECT a, t, b FROM x, t, y", "SELECT a, t, b FROM x, t, y"},
      // Without its FROM, v would be a column.
      {"SELECT a, 1 FROM t, u UNION SELECT b, 1 FROM t, v",
       "SELECT a, 1 FROM t, u UNION SELECT b, 1 FROM t, v"},
      {R"(SELECT "a""b", $1.f /* c */)", R"(SELECT "a""b", $1.f)"},
      {R"(SELECT U&"a")", ""},
      {"SELECT 'a", ""},
  };
  for (const auto& [text, form] : rows)
    EXPECT_EQ(without_blanks(short_form(text)), without_blanks(form)) << text;
}

// A single byte never takes the lexer's shortcut.
TEST(ShortForm, the_values_that_the_lexer_skips_change_nothing) {
  const char* const pieces[] = {"1,",  "22, ",  "3,4,5,6,", "'a',",   "'b','c','d','e',", "7)", "(",
                                "-8,", "9::t,", "a,",       " FROM ", "'f''g',",          "\n"};
  for (unsigned seed = 1; seed <= 50; ++seed) {
    std::mt19937 random(seed);
    std::string text = "SELECT ";
    for (int i = 0; i < 300; ++i) text += pieces[random() % std::size(pieces)];
    ShortForm slow;
    StreamLexer lexer(slow);
    for (const char& c : text) lexer.feed({&c, 1});
    ASSERT_TRUE(lexer.finish()) << seed;
    ShortForm fast;
    StreamLexer whole(fast);
    whole.feed(text);
    ASSERT_TRUE(whole.finish()) << seed;
    EXPECT_EQ(fast.text(), slow.text()) << seed;
    EXPECT_EQ(whole.kept(), lexer.kept()) << seed;
  }
}

TEST(ShortForm, the_cache_gives_a_long_list_the_facts_of_its_text) {
  std::string list = "0";
  for (int i = 1; i < 1000; ++i) list += (i % 7 == 0 ? ", NULL" : ", " + std::to_string(i));
  FactsCache cache;
  for (const char* rest : {"", " AND b < now() FOR UPDATE", " AND b < 'today'", " AND t.f = s.g(1)",
                           " AND set_config('a.b', 'c', false) = 'c'", " AND 'u'::regclass = c",
                           "; SET a.b = 5", " AND"}) {
    const std::string text = "/*NO LOAD BALANCE*/ SELECT * FROM t WHERE a IN (" + list + ")" + rest;
    const StatementFacts expected = classify(text);
    const auto entry = cache.get(text);
    EXPECT_EQ(entry->facts.statements, expected.statements) << rest;
    EXPECT_EQ(entry->facts.exact_text_only, expected.exact_text_only) << rest;
    EXPECT_EQ(entry->facts.hint.kind, Hint::Kind::NoLoadBalance) << rest;
    EXPECT_EQ(entry->digest.fingerprint, make_digest(text, expected).fingerprint) << rest;
  }
}

} // namespace
} // namespace weir::parser

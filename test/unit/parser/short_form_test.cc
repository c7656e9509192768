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

struct Lexed {
  std::string form;
  std::string kept;
};

Lexed lex_in_pieces(std::string_view text, std::size_t piece) {
  ShortForm form;
  StreamLexer lexer(form);
  for (std::size_t at = 0; at < text.size(); at += piece) lexer.feed(text.substr(at, piece));
  EXPECT_TRUE(lexer.finish()) << text;
  return {std::string(form.text()), std::string(lexer.kept())};
}

constexpr const char* kPlainValues[] = {"1",
                                        "-2.5",
                                        "3e-4",
                                        "5.E+6",
                                        "$7",
                                        "NULL",
                                        "default",
                                        "True",
                                        "FALSE",
                                        "'a'",
                                        "'b'',(c'",
                                        R"('\')",
                                        R"(E'\',f(1),\\')",
                                        "'d'::date",
                                        "-8::int",
                                        "$9::app.\"T\"[]",
                                        "NULL::numeric(10, 2)",
                                        "'e'::time",
                                        "'e'::timestamp(3) with time zone",
                                        "CAST('f' AS money)",
                                        "now()",
                                        "CURRENT_TIMESTAMP"};

// A single byte never takes the lexer's shortcut.
TEST(ShortForm, the_items_that_the_lexer_skips_hide_nothing) {
  const char* const others[] = {"g(1)",
                                "h()",
                                "nullx()",
                                "'a'::u",
                                "'a'::dates",
                                "CAST(1 AS v)",
                                "1 % 2",
                                "-$1",
                                "(SELECT 1, 2, 3::w, 4 FROM x)",
                                "$$'$$ || i('$$')",
                                "1 /* ' */ * j('*/')",
                                "1 -- '\n / k('')",
                                "E'a'\n'\\',1,' < l('')",
                                R"('\' > m(''))",
                                "n(1, 2, 3, 4::y, 5)",
                                "\"o,1,'\"('')"};
  const char* const commas[] = {",", ", ", ", ", ",\n", " ,\t ", ",\r\n  "};
  for (unsigned seed = 1; seed <= 60; ++seed) {
    std::mt19937 random(seed);
    const auto one_of = [&](const auto& list) { return list[random() % std::size(list)]; };
    const auto value = [&] { return random() % 40 == 0 ? one_of(others) : one_of(kPlainValues); };
    std::string text = "INSERT INTO t VALUES (0)";
    for (int row = 0; row < 40; ++row) {
      (text += one_of(commas)) += '(';
      for (auto more = random() % 7; more > 0; --more) (text += value()) += one_of(commas);
      (text += value()) += ')';
    }
    const Lexed slow = lex_in_pieces(text, 1);
    const Statement expected = classify(slow.form).statements.at(0);
    ASSERT_EQ(expected.kind, StatementKind::Insert) << text;
    for (const std::size_t piece : {text.size(), 50 + std::size_t{seed}}) {
      const Lexed fast = lex_in_pieces(text, piece);
      EXPECT_EQ(classify(fast.form).statements.at(0), expected) << text;
      EXPECT_EQ(fast.kept, slow.kept);
    }
  }
}

TEST(ShortForm, plain_rows_and_values_give_no_tokens) {
  struct Counter final : StreamSink {
    void on_token(StreamToken /*token*/, std::string_view /*text*/) override { ++tokens; }
    int tokens = 0;
  };
  const auto tokens_of = [](const std::string& item, int count) {
    std::string text = "INSERT INTO t VALUES (0)";
    for (int i = 0; i < count; ++i) text += ",\n    " + item;
    Counter counter;
    StreamLexer(counter).feed(text);
    return counter.tokens;
  };
  for (const std::string value : kPlainValues) {
    for (const std::string& item : {value, "(1, " + value + ", 'x')"})
      EXPECT_EQ(tokens_of(item, 50), tokens_of(item, 3)) << item;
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

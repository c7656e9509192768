// A client must not be able to overflow our stack or to hold up its process: every shape that
// nests, at every size.
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <iterator>
#include <string>
#include <string_view>
#include <vector>

#include "parser/big_stack.h"
#include "parser/classify.h"
#include "parser/nesting.h"
#include "parser/pg_tree.h"
#include "test/unit/parser/describe.h"

namespace weir::parser {
namespace {

// PREFIX, COUNT times STEP, MIDDLE, COUNT times BACK.
struct Shape {
  std::string_view name;
  std::string_view prefix;
  std::string_view step;
  std::string_view middle;
  std::string_view back;
};

const std::vector<Shape>& shapes() {
  static const std::vector<Shape> list = {
      {"sum", "SELECT 1", "+1", "", ""},
      {"names", "SELECT a", "+a.b", "", ""},
      {"concatenation", "SELECT 'x'", "||'x'", "", ""},
      {"custom operator", "SELECT 1", "@1", "", ""},
      {"minus", "SELECT ", "- ", "a", ""},
      {"tilde", "SELECT ", "~ ", "a", ""},
      {"plus minus", "SELECT a", "+-", "a", ""},
      {"parentheses", "SELECT ", "(", "1", ")"},
      {"rows", "SELECT ", "(1,", "1", ")"},
      {"arrays", "SELECT ARRAY", "[", "1", "]"},
      {"calls", "SELECT ", "f(", "1", ")"},
      {"casts", "SELECT 1", "::a", "", ""},
      {"long casts", "SELECT 1", "::int", "", ""},
      {"subscripts", "SELECT a", "[1]", "", ""},
      {"nested subscripts", "SELECT ", "a[", "1", "]"},
      {"dots", "SELECT a", ".b", "", ""},
      {"fields", "SELECT (a)", ".b", "", ""},
      {"isnull", "SELECT a", " isnull", "", ""},
      {"is not null", "SELECT a", " is not null", "", ""},
      {"not", "SELECT ", "not ", "a", ""},
      {"and", "SELECT a", " and a", "", ""},
      {"or", "SELECT a", " or a", "", ""},
      {"and or", "SELECT a", " and a or a", "", ""},
      {"and in parentheses", "SELECT ", "(a and ", "a", ")"},
      {"or not", "SELECT a", " or not a", "", ""},
      {"between", "SELECT a", " between 1 and 1 isnull", "", ""},
      {"in", "SELECT a", " in (1) isnull", "", ""},
      {"like", "SELECT a", " like a isnull", "", ""},
      {"collate", "SELECT a", " collate x", "", ""},
      {"at time zone", "SELECT a", " at time zone 'x'", "", ""},
      {"case", "SELECT ", "case when a then ", "1", " end"},
      {"case else", "SELECT ", "case when a then b else ", "1", " end"},
      {"case operand", "SELECT ", "case ", "1", " when 1 then 1 end"},
      {"branches", "SELECT case", " when a then b", "", " "},
      {"coalesce", "SELECT ", "coalesce(", "1", ")"},
      {"scalar subselects", "SELECT ", "(SELECT ", "1", ")"},
      {"from subselects", "SELECT * FROM ", "(SELECT * FROM ", "t", ") s"},
      {"exists", "SELECT * FROM t", " WHERE EXISTS (SELECT 1 FROM t", "", ")"},
      {"in subselects", "SELECT 1", " IN (SELECT 1", "", ")"},
      {"unions", "SELECT 1", " UNION SELECT 1", "", ""},
      {"unions with commas", "SELECT 1,2", " UNION SELECT 1,2", "", ""},
      {"excepts", "TABLE a", " EXCEPT ALL TABLE a", "", ""},
      {"intersects", "VALUES(1)", " INTERSECT VALUES(1)", "", ""},
      {"unions in parentheses", "", "(SELECT 1 UNION ", "SELECT 1", ")"},
      {"joins", "SELECT * FROM t", " JOIN t ON true", "", ""},
      {"joins on and", "SELECT * FROM t", " JOIN t ON a AND b", "", ""},
      {"cross joins", "SELECT * FROM t", " CROSS JOIN t", "", ""},
      {"natural joins", "SELECT * FROM t", " NATURAL JOIN t", "", ""},
      {"right joins", "SELECT * FROM t", " JOIN t", "", " ON true"},
      {"joins in parentheses", "SELECT * FROM ", "(", "t", " JOIN t ON true)"},
      {"with", "", "WITH a AS (", "SELECT 1", ") SELECT 1"},
      {"with modification", "", "WITH a AS (", "DELETE FROM t RETURNING 1", ") SELECT 1"},
      {"explain", "", "EXPLAIN ", "SELECT 1", ""},
      {"types", "SELECT 1::a", "[]", "", ""},
      {"list", "SELECT 1", ",1", "", ""},
      {"in list", "SELECT a IN (1", ",1", ")", ""},
      {"rows of values", "INSERT INTO t VALUES (1)", ",(1)", "", ""},
      {"statements", "SELECT 1", ";SELECT 1", "", ""},
      {"semicolons", "", ";", "", ""},
      {"blanks", "SELECT", " ", "1", ""},
      {"comments", "", "/*", "", "*/"},
      {"comments without end", "SELECT 1 ", "/*", "", ""},
      {"spaced comments", "", "/* ", "SELECT 1", " */"},
      {"comments in a row", "SELECT ", "/**/", "1", ""},
      {"comments with stars", "SELECT ", "/***/", "1", ""},
      {"stars in a comment", "SELECT 1 /*", "*", "/", ""},
      {"slashes", "SELECT 1", "/", "", ""},
      {"operators with comments", "SELECT 1", "+/**/", "", ""},
      {"dashes", "SELECT 1 ", "-", "", ""},
      {"quotes and blanks", "SELECT ", "'a'\n", "", ""},
      {"dollar quotes", "SELECT $a$", "$b$", "$a$", ""},
      {"escapes", "SELECT E'", "\\'", "'", ""},
      {"line comments", "", "--\n", "SELECT 1", ""},
      {"quotes", "SELECT '", "''", "'", ""},
      {"dollars", "SELECT ", "$", "1", ""},
      {"open brackets", "SELECT ", "(", "", ""},
      {"closing brackets", "SELECT 1", ")", "", ""},
      {"with list", "WITH a AS (SELECT 1)", ", a AS (SELECT 1)", " SELECT 1", ""},
      {"windows", "SELECT a", " OVER (ORDER BY f(a)", "", ")"},
      {"filters", "SELECT f(a)", " FILTER (WHERE f(a)", "", ")"},
      {"any", "SELECT a", " = ANY (b", "", ")"},
      {"rule", "CREATE RULE r AS ON INSERT TO t DO (SELECT 1", ";SELECT 1", ")", ""},
      {"columns", "CREATE TABLE t (a int", ",a int", ")", ""},
      {"checks", "CREATE TABLE t (a int CHECK (a", "+a", "))", ""},
      {"schema", "CREATE SCHEMA s", " CREATE TABLE t ()", "", ""},
      {"set", "SET a TO b", ",b", "", ""},
      {"xml", "SELECT ", "xmlelement(name a, ", "1", ")"},
  };
  return list;
}

std::string text_of_size(const Shape& shape, std::size_t size) {
  std::string text(shape.prefix);
  const std::size_t fixed = shape.prefix.size() + shape.middle.size();
  const std::size_t count =
      size > fixed ? (size - fixed) / (shape.step.size() + shape.back.size()) : 0;
  for (std::size_t i = 0; i < count; ++i) text += shape.step;
  text += shape.middle;
  for (std::size_t i = 0; i < count; ++i) text += shape.back;
  return text;
}

// Around all limits of ours.
const std::vector<std::size_t>& sizes() {
  static const std::vector<std::size_t> list = {
      40,   500,           kMaxNesting - 10, kMaxNesting + 10, kSmallText + 10,
      5000, kMaxText - 40, kMaxText + 100};
  return list;
}

TEST(Deep, EveryShapeAtEverySize) {
  for (const Shape& shape : shapes()) {
    for (const std::size_t size : sizes()) {
      const StatementFacts facts = classify(text_of_size(shape, size));
      EXPECT_FALSE(facts.statements.empty()) << shape.name << " " << size;
    }
  }
}

// Texts that are parsed on the caller's stack need no more of it than classify.h says.
TEST(Deep, SmallTextsNeedASmallStack) {
  const auto classify_all = [] {
    for (const Shape& shape : shapes()) {
      for (const std::size_t size : {std::size_t{1000}, std::size_t{1500}, kSmallText}) {
        const std::string text = text_of_size(shape, size);
        ASSERT_LE(text.size(), kSmallText);
        EXPECT_FALSE(classify(text).statements.empty()) << shape.name << " " << size;
      }
    }
  };
  ASSERT_TRUE(run_on_big_stack(classify_all, std::size_t{4} << 20U));
}

// The estimate may be wrong for a shape that nobody thought of: the large stack holds the deepest
// tree of all anyway.
TEST(Deep, TheLargeStackHoldsEveryShapeWithoutTheEstimate) {
  ASSERT_TRUE(run_on_big_stack([] {
    for (const Shape& shape : shapes()) {
      // The shape with the most levels in a byte at full size: it costs a second.
      const PgTree tree(text_of_size(shape, shape.name == "sum" ? kMaxText : kMaxText / 8));
      if (tree.get() != nullptr) {
        EXPECT_LE(tree.get()->n_stmts, kMaxText) << shape.name;
      }
    }
  }));
}

double processor_seconds() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  const auto seconds = [](const timeval& t) {
    return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_usec) * 1e-6;
  };
  return seconds(usage.ru_utime) + seconds(usage.ru_stime);
}

// Under clang's ASan flat texts take over a second, and a sum without the estimate far longer.
constexpr double slowdown() {
#ifdef __has_feature
  return __has_feature(address_sanitizer) ? 6 : 1;
#else
  return 1;
#endif
}

// Without the estimate a sum of 64 KB costs more than a second.
TEST(Deep, NoTextHoldsUpItsProcess) {
  for (const Shape& shape : shapes()) {
    const std::string text = text_of_size(shape, kMaxText);
    double best = 100;
    for (int attempt = 0; attempt < 3 && best > 0.5 * slowdown(); ++attempt) {
      const double before = processor_seconds();
      classify(text);
      best = std::min(best, processor_seconds() - before);
    }
    EXPECT_LT(best, 0.8 * slowdown()) << shape.name;
  }
}

TEST(Deep, FlatTextsAreClassifiedAtAnyLength) {
  for (const std::string_view name :
       {"and", "or", "and or", "list", "in list", "branches", "rows of values", "statements"}) {
    for (const Shape& shape : shapes()) {
      if (shape.name != name) continue;
      std::string text = text_of_size(shape, 60000);
      if (name == "branches") text += " end";
      EXPECT_NE(classify(text).statements.front().kind, StatementKind::Unknown) << name;
    }
  }
}

TEST(Deep, ModerateDepthIsClassified) {
  for (const std::string_view name :
       {"sum", "concatenation", "casts", "unions", "joins", "parentheses", "calls", "case else",
        "scalar subselects", "from subselects"}) {
    for (const Shape& shape : shapes()) {
      if (shape.name != name) continue;
      EXPECT_EQ(classify(text_of_size(shape, 400)).statements.front().kind, StatementKind::Select)
          << name;
    }
  }
}

TEST(Deep, TooDeepForOurWalkIsUnknown) {
  std::string text = "SELECT 1";
  for (int i = 0; i < 900; ++i) text += "+1";
  EXPECT_EQ(describe(classify(text)), "exact Unknown mentions_temp opaque");
}

// Of 64 KB. What is not named here nests too deep.
bool is_flat(std::string_view name) {
  static constexpr std::string_view kFlat[] = {"and",        "or",
                                               "and or",     "or not",
                                               "branches",   "list",
                                               "in list",    "rows of values",
                                               "statements", "semicolons",
                                               "blanks",     "spaced comments",
                                               "dashes",     "dollar quotes",
                                               "escapes",    "line comments",
                                               "quotes",     "closing brackets",
                                               "with list",  "rule",
                                               "columns",    "set"};
  return std::find(std::begin(kFlat), std::end(kFlat), name) != std::end(kFlat);
}

TEST(Nesting, CountsWhatHangsOnEachOther) {
  for (const Shape& shape : shapes()) {
    EXPECT_EQ(nests_too_deep(text_of_size(shape, kMaxText)), !is_flat(shape.name)) << shape.name;
  }
}

TEST(Nesting, ShortTextsAreNeverTooDeep) {
  for (const Shape& shape : shapes()) {
    if (shape.name.find("comment") != std::string_view::npos) continue;
    EXPECT_FALSE(nests_too_deep(text_of_size(shape, kMaxNesting))) << shape.name;
  }
}

TEST(Nesting, StatementsAndBracketsEnd) {
  std::string text;
  for (int i = 0; i < 500; ++i)
    text += "SELECT a + b + (c + d) + CASE WHEN e THEN f + g END JOIN x UNION y;";
  EXPECT_FALSE(nests_too_deep(text));
  std::string columns = "SELECT 1";
  for (int i = 0; i < 3000; ++i) columns += ", f(a + b * c)";
  EXPECT_FALSE(nests_too_deep(columns));
}

// A text given to a child process that was forked after the parent parsed, and the other way round.
TEST(BigStack, WorksBeforeAndAfterFork) {
  const std::string text = "SELECT '" + std::string(3 * kSmallText, 'x') + "'";
  EXPECT_EQ(describe(classify(text)), "Select");
  const pid_t child = fork();
  ASSERT_GE(child, 0);
  if (child == 0) {
    const bool same = describe(classify(text)) == "Select" && describe(classify(text)) == "Select";
    _exit(same ? 0 : 1);
  }
  int status = -1;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  EXPECT_TRUE(WIFEXITED(status) && WEXITSTATUS(status) == 0) << status;
  EXPECT_EQ(describe(classify(text)), "Select");
}

TEST(BigStack, ItsThreadTakesNoSignals) {
  sigset_t blocked;
  sigset_t before;
  sigemptyset(&blocked);
  ASSERT_TRUE(run_on_big_stack([&] { pthread_sigmask(SIG_SETMASK, nullptr, &blocked); }));
  EXPECT_EQ(sigismember(&blocked, SIGTERM), 1);
  EXPECT_EQ(sigismember(&blocked, SIGCHLD), 1);
  pthread_sigmask(SIG_SETMASK, nullptr, &before);
  EXPECT_EQ(sigismember(&before, SIGTERM), 0);
}

TEST(BigStack, SaysSoIfThereIsNone) {
  bool ran = false;
  EXPECT_FALSE(run_on_big_stack([&] { ran = true; }, std::size_t{1} << 60U));
  EXPECT_FALSE(ran);
}

} // namespace
} // namespace weir::parser

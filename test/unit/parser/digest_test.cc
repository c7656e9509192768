#include "parser/digest.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "parser/classify.h"

namespace weir::parser {
namespace {

Digest digest(const std::string& text) {
  return make_digest(text, classify(text));
}

TEST(Digest, HasNoValuesOrComments) {
  const std::vector<std::pair<std::string, std::string>> cases{
      {"select  1,\n'a' -- c", "select $1, $2"},
      {"/* a /* b */ c */ SELECT/**/x FROM t;", "SELECT x FROM t"},
      {"SELECT E'\\'', B'1', X'f', U&'a', $q$'$q$, N'a'", "SELECT $1, $2, $3, $4, $5, $6"},
      {"SELECT 'a'\n'b' FROM t", "SELECT $1 FROM t"},
      {"SELECT -1.5e3, .5, a - 1, a-1, (-2), t.c", "SELECT $1, $2, a - $3, a-$4, ($5), t.c"},
      {"SELECT 0x1F, 1_000.5", "SELECT $1, $2"},
      {"SELECT $2, $1, date '2020-01-01', $3::int", "SELECT $1, $2, date $3, $4::int"},
      {"SELECT true, a IS NOT NULL, b IS true, NULL", "SELECT $1, a IS NOT NULL, b IS true, $2"},
      {"SELECT 1 WHERE a IN (1, 2, -3) AND b = 4", "SELECT $1 WHERE a IN ($2, ...) AND b = $3"},
      {"SELECT ARRAY[1, 2], f(1, 2)", "SELECT ARRAY[$1, ...], f($2, $3)"},
      {"INSERT INTO t VALUES (1, now()), (NULL, now()) RETURNING id",
       "INSERT INTO t VALUES ($1, now()) RETURNING id"},
      {"SELECT 1 WHERE (a, b) IN ((1, 2), (3, 4))", "SELECT $1 WHERE (a, b) IN (($2, $3))"},
      {"SET app.name TO alice; SELECT a = b", "SET app.name TO $1; SELECT a = b"},
      {"SET search_path = \"A\", public", "SET search_path = $1, $2"},
      {"UPDATE t SET a = b", "UPDATE t SET a = b"},
      {"SAVEPOINT \"s140_x1\"", "SAVEPOINT $1"},
      {"ROLLBACK TO SAVEPOINT s1", "ROLLBACK TO SAVEPOINT $1"},
      {"VALUES (a; b), (a; b) c", "VALUES (a; b) c"},
      {"DECLARE c1 CURSOR FOR SELECT a", "DECLARE $1 CURSOR FOR SELECT a"},
      {"FETCH FORWARD 100 FROM c1", "FETCH FORWARD $1 FROM $2"},
      {"DO $$BEGIN PERFORM 'a'; END$$", "DO $1"},
      {"SELECT \"a\nb\x1b\"", "SELECT \"a?b?\""},
      {"ALTER DATABASE d SET a.b TO \"x\"", "ALTER DATABASE d SET a.b TO $1"},
      {"ALTER SYSTEM SET a = x", "ALTER SYSTEM SET a = $1"},
      {"ALTER TABLE t RENAME a TO b", "ALTER TABLE t RENAME a TO b"},
      {"SELECT E'a'\n 'b\\' x \\'' FROM t", "SELECT $1 FROM t"},
      // The parser rejects these.
      {"ALTER ROLE r PASWORD x", "ALTER ROLE ..."},
      {"ALTR ROLE r PASSWORD \"x\"", "ALTR ROLE r PASSWORD ..."},
      {"GRANT a TO b IDENTIFIED BY x", "GRANT a TO b IDENTIFIED ..."},
      {"postgres://u:x@h", "postgres:/ ..."},
      {"PGPASSWORD=x psql", "PGPASSWORD= ..."},
      {"SET a.b x", "SET ..."},
      {"SELECT 'O'Brien' FROM t", "SELECT $1 ..."},
      {"SELECT a /* open", "SELECT a $1 ..."},
      {"", ""}};
  for (const auto& [text, expected] : cases) EXPECT_EQ(digest(text).text, expected) << text;
}

TEST(Digest, FingerprintIgnoresOnlyTheForm) {
  const auto same = [](const std::string& a, const std::string& b) {
    return digest(a).fingerprint == digest(b).fingerprint;
  };
  EXPECT_TRUE(same("SELECT a FROM t WHERE b IN (1)", "select a\nfrom T where b in($1,$2);"));
  EXPECT_TRUE(same("INSERT INTO t VALUES (1)", "INSERT INTO t VALUES ('a'), (NULL), (3)"));
  EXPECT_FALSE(same("SELECT a FROM t", "SELECT a FROM u"));
  EXPECT_FALSE(same("SELECT \"a\"", "SELECT \"A\""));
  EXPECT_FALSE(same("SELECT a b", "SELECT ab"));
  EXPECT_FALSE(same("SELECT f(1)", "SELECT f(1, 2)"));
}

TEST(Digest, ARejectedTextDoesNotShareTheRowOfAValidOne) {
  EXPECT_NE(digest("SELECT 'abc").fingerprint, digest("SELECT 1").fingerprint);
}

TEST(Digest, LongTextKeepsBothEndsAndWholeCharacters) {
  std::string columns;
  for (int i = 0; i < 500; ++i) columns += "é" + std::to_string(i) + "éé, ";
  for (const std::string pad : {"a", "ab"}) {
    const Digest one = digest(fmt::format("SELECT {0}{1}z FROM {0}", pad, columns));
    EXPECT_LE(one.text.size(), kMaxDigestText);
    EXPECT_TRUE(one.text.starts_with("SELECT a") && one.text.ends_with("z FROM " + pad));
    EXPECT_EQ(std::ranges::count(one.text, '\xc3'), std::ranges::count(one.text, '\xa9'));
  }
  EXPECT_NE(digest("SELECT " + columns + "x, " + columns + "z").fingerprint,
            digest("SELECT " + columns + "y, " + columns + "z").fingerprint);
}

} // namespace
} // namespace weir::parser

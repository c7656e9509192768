#include "child/protocol/password_redaction.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace weir::child {
namespace {

struct RedactionCase {
  std::string before;
  std::string hidden;
  std::string after{};
};

TEST(PasswordRedaction, HidesTheValueAndTheRestOfItsStatement) {
  const std::string mapping = "CREATE USER MAPPING FOR a SERVER s OPTIONS (";
  const std::vector<RedactionCase> cases{
      {"ALTER ROLE a PASSWORD", " 'x'"},
      {"ALTER ROLE a PASSWORD", " 'x;''y' LOGIN", "; DELETE FROM t"},
      {"ALTER ROLE a PASSWORD", " $p$x;$$;y$p$", "; SELECT 1"},
      {"ALTER ROLE a PASSWORD", " E'x\\';y'; SELECT 1"},
      {"ALTER ROLE a PASSWORD", " /* a /* b */ ; */ 'x'"},
      {"ALTER ROLE a PASSWORD", " -- it's new\n'x'"},
      {"ALTER ROLE a PASSWORD", "\f\v'x'"},
      {"ALTER ROLE a PASSWORD", " \"x\""},
      {"ALTER ROLE a PASSWORD", "\"x\""},
      {"ALTER ROLE a PASSWORD", " x"},
      {"CREATE USER a IDENTIFIED", " BY x"},
      {"ALTER DATABASE d SET app.jwt_secret", " TO \"x\""},
      {"SET app.key", " = x"},
      {"create user \"a;'\" password", "\nE'x' login"},
      {"SELECT a$b$; CREATE ROLE a PASSWORD", " U&'x;y'"},
      {mapping + "\"password\"", " 'x')"},
      {mapping + "sslpassword", " 'x')"},
      {mapping + "secret_access_key", " 'x')"},
      {"CREATE SUBSCRIPTION s CONNECTION 'password", "=x'"},
      {"CREATE SUBSCRIPTION s CONNECTION 'postgresql://u:", "x@h/db' PUBLICATION p"},
      {"SELECT dblink_connect('host=h password", " = x')"},
      {"SELECT dblink_connect($$postgres://h:5432/db?password", "=x$$)"},
      {"COPY t FROM PROGRAM 'PGPASSWORD", "=x psql'"},
      {"DO $$ BEGIN EXECUTE format('ALTER ROLE a PASSWORD", " %L', 'x'); END $$"},
      {"SELECT format('ALTER ROLE a PASSWORD", " %L', 'x')"},
      {"-- ALTER ROLE a PASSWORD", " 'x'", "\nDELETE FROM t"},
  };
  for (const auto& [before, hidden, after] : cases)
    EXPECT_EQ(redact_passwords(fmt::format("{}{}{}", before, hidden, after)),
              fmt::format("{} [redacted]{}", before, after));
}

TEST(PasswordRedaction, ACommentDoesNotHideAStatement) {
  EXPECT_EQ(redact_passwords("/* create password 'x' */ DELETE FROM t"),
            "/* create password [redacted] */ DELETE FROM t");
}

TEST(PasswordRedaction, LeavesOtherStatementsWhole) {
  for (const char* sql :
       {"", "$", "'", "/*", "CREATE TABLE t (password text)", "CREATE TABLE t (\"password\" text)",
        "SELECT 1 FROM t WHERE password = $1", "ALTER ROLE a PASSWORD",
        "ALTER ROLE a PASSWORD NULL", "CREATE TABLE t (); SELECT 1 FROM u WHERE password = $1",
        "/* alter */ DELETE FROM t WHERE password = $1",
        "INSERT INTO t VALUES ('http://h:80', 'a@b', 'postgres://u@h:5432/db')"})
    EXPECT_EQ(redact_passwords(sql), sql);
}

} // namespace
} // namespace weir::child

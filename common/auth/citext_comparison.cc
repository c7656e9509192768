#include "common/auth/citext_comparison.h"

#include <re2/re2.h>

namespace weir::auth {

std::string with_citext_comparison(std::string sql) {
  static const RE2 comparison(
      R"((?i)(\b(?:where|and|or|on)[\s(]+)(?:([\w."]+)\s*=\s*\$1|\$1\s*=\s*([\w."]+))(\s*(?:$|[);])|\s+\b))");
  constexpr const char* kByType =
      R"(\1(\2\3 = $1 OR CASE WHEN pg_typeof(COALESCE(\2\3, NULL))::text LIKE '%.citext' )"
      R"(THEN lower(concat(\2\3)) = lower(concat($1)) END)\4)";
  // The first use of $1 decides its type, unless it is a bare result column. As text, it does not
  // select citext's operator.
  static const RE2 bare_column(R"((?i)^\s*select\s+\$1\s*(?:,|as\b))");
  re2::StringPiece match;
  if (!comparison.Match(sql, 0, sql.size(), RE2::UNANCHORED, &match, 1)) return {};
  std::string before = sql.substr(0, static_cast<std::size_t>(match.data() - sql.data()));
  RE2::Replace(&before, bare_column, "");
  if (before.find("$1") != std::string::npos) return {};
  RE2::Replace(&sql, comparison, kByType);
  return sql;
}

} // namespace weir::auth

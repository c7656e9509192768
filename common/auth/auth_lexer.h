// The syntax that HBA files, ident files and LDAP options share: blank-separated fields,
// comma-separated lists, double quotes, # comments and backslash continuation.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/auth/ldap.h"
#include "common/auth/rule_files.h"
#include "common/base/result.h"
#include "common/config/loader.h"

namespace re2 {
class RE2;
}

namespace weir::auth {

struct AuthToken {
  std::string text;
  bool quoted = false;      // starts with a quote, so it is not a keyword
  std::string unreadable{}; // why this @file could not be expanded

  bool is(std::string_view keyword) const { return !quoted && text == keyword; }
  bool has_marker(char marker) const { return !quoted && text.starts_with(marker); }
  // As in PostgreSQL, quoting does not turn a regular expression into a name.
  bool is_pattern() const { return text.starts_with('/'); }
};
using AuthField = std::vector<AuthToken>;

struct AuthLine {
  std::string file;
  int number = 0;
  std::vector<AuthField> fields; // at least one

  // "file:line: cause".
  std::string message(const std::string& cause) const;
  std::unexpected<Error> error(const std::string& cause) const;
};

// Quotes `text` for a message. Whatever follows "=" is left out, because it may be a password.
std::string quote_redacted(std::string_view text);

Result<std::vector<AuthField>> split_auth_fields(std::string_view line);
// Expands the include directives, and @file in the second to fourth field, which may leave these
// empty.
Result<std::vector<AuthLine>> read_auth_lines(const std::string& path, const config::ReadFile& read,
                                              const RuleFileOptions& options = {});
Result<AuthOptions> split_auth_options(std::span<const AuthField> fields);

// Requires token.is_pattern(). The pattern is case-sensitive, not anchored, and matches bytes.
// Fails with 0A000 for syntax that PostgreSQL may accept and RE2 lacks, such as lookahead.
Result<std::shared_ptr<const re2::RE2>> compile_name_pattern(const AuthToken& token);

} // namespace weir::auth

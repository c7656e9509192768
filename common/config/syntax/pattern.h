// The regular expressions of lists in the configuration, with Pgpool-II's reading of them:
// case-insensitive and anchored at both ends, as text, whether or not they say ^ and $ ("a|b" means
// "^a|b$"). Matching takes time linear in the text, whatever the pattern, since texts come from
// clients.
#pragma once

#include <memory>
#include <string_view>
#include <utility>

#include "common/base/result.h"

namespace re2 {
class RE2;
}

namespace weir::config {

class Pattern {
public:
  // Fails (22023) if TEXT is no regular expression; the message says why.
  static Result<Pattern> compile(std::string_view text);

  // Bytes, not characters: TEXT may be in any encoding.
  bool matches(std::string_view text) const;

private:
  explicit Pattern(std::shared_ptr<const re2::RE2> regex) : regex_(std::move(regex)) {}
  std::shared_ptr<const re2::RE2> regex_;
};

} // namespace weir::config

// A query string without its literals and comments, for statistics and logs.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "parser/facts.h"

namespace weir::parser {

// A longer text loses its middle.
inline constexpr std::size_t kMaxDigestText = 1000;

struct Digest {
  // The same in every process. It ignores values, the length of lists of values, comments,
  // white space, the case of keywords, and the names of savepoints and cursors. 0: no digest.
  std::uint64_t fingerprint = 0;
  // Values are $1, $2 and so on. It has no control characters, but may be invalid UTF-8.
  std::string text;
};

// `facts` are those of `text`, which may be any bytes. If the parser has rejected it, its quotes
// may be unbalanced, so the digest's text ends at the first string.
Digest make_digest(std::string_view text, const StatementFacts& facts);

// For a statement whose text is too long to be kept. It names the kind and the tables.
Digest describe_long(const Statement& statement);

// For something that has no text that can be shown.
Digest describe_as(std::string_view description);

} // namespace weir::parser

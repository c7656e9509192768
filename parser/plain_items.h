// Finds the items of a list that add nothing to a statement's facts. Most of a long statement
// consists of them. A plain item is a value, or a row of values in parentheses, and the comma
// after it. A value is one of these:
//   - a literal: a number, '...', E'...', $1, NULL, TRUE, FALSE or DEFAULT
//   - a literal with a cast, in either syntax
//   - a call without arguments, or CURRENT_TIMESTAMP
// Casts and calls have names, so they are known only after learn() has seen the same bytes.
// Anything else is not plain: comments, dollar quotes, continued strings, an item that is cut off.
//
// Every text must begin between tokens, after a comma. Strings are read as StreamLexer reads them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::parser {

class PlainItems {
public:
  enum class Blanks : std::uint8_t {
    Any,
    Single, // one space or newline between tokens at most
  };

  // The length of the plain item with which `text` begins, or 0. The caller must not drop that
  // item, because its names count as known from now on.
  std::size_t learn(std::string_view text);
  // The length of the plain items with which `text` begins and which have only known names.
  std::size_t known_length(std::string_view text, Blanks blanks);
  // Starts the next statement.
  void clear() { known_.clear(); }

private:
  template <bool kLearns> class Reader;

  std::vector<std::string> known_; // casts, calls and operators, as written
};

} // namespace weir::parser

// The fallback for code that the parsers reject, such as syntax of a newer PostgreSQL. It looks at
// tokens only, and errs on the safe side.
#pragma once

#include <string_view>

#include "parser/facts.h"

namespace weir::parser {

// A statement of kind Unknown with `guessed` names and the effects that its keywords suggest. It
// has opaque_effects unless the text is a single query or data change that leaves the session
// alone.
Statement guess_code(std::string_view text);
// For a text in which the ends of strings cannot be found: words inside strings count too.
Statement guess_unsafe_text(std::string_view text);

} // namespace weir::parser

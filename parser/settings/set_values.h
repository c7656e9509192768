// Takes the values of custom parameters out of a query string. Applications set one such as
// app.tenant to a new value in every transaction, and these strings then share one parse.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "parser/facts.h"

namespace weir::parser {

class SetValues {
public:
  // False if the text has no SET or set_config() of a custom parameter with a plain constant.
  // The text must outlive the next two calls.
  bool read(std::string_view text);
  // The text with a marker in place of each value. It has no values that read() would find.
  std::string_view pattern() const { return pattern_; }
  // Turns the facts of the pattern into those of the text. False if the parser did not see each
  // marker as such a value; `facts` are then of no use.
  bool fill(StatementFacts& facts) const;

private:
  std::string pattern_;
  std::vector<std::string_view> values_; // as written
};

} // namespace weir::parser

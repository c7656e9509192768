// Takes the values of custom parameters and the names of savepoints out of a query string.
// Applications set a parameter such as app.tenant to a new value in every transaction, and
// frameworks make a new name for every savepoint. These strings then share one parse.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "parser/facts.h"

namespace weir::parser {

class SetValues {
public:
  // False if the text has no SET or set_config() of a custom parameter with a plain constant, and
  // no plain name of a savepoint. The text must outlive the next calls.
  bool read(std::string_view text);
  // The text with a marker in place of each value or name. read() finds nothing in it.
  std::string_view pattern() const { return pattern_; }
  bool has_only_names() const { return names_ == values_.size(); }
  // `pattern` are the facts of pattern(), and `facts` those of any text with that pattern. Turns
  // the latter into those of the text. False if the parser did not see each marker as such a value
  // or name; `facts` then serve only for another call.
  bool fill(const StatementFacts& pattern, StatementFacts& facts) const;

private:
  std::string pattern_;
  std::vector<std::string_view> values_; // as written, names included
  std::size_t names_ = 0;
};

} // namespace weir::parser

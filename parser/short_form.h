// A long statement is long because of its values and its repetitions. Its short form has neither,
// and libpg_query finds the same kind and the same names in it:
//
//   INSERT INTO t VALUES (7, 'a', now(), 8), (9, 'b', now(), 0), (2, NULL, now(), 5), ...
//   INSERT INTO t VALUES (1, '1', now(), 1), (1, 1), (1, NULL, 1), ...
//
// Every literal becomes 1 or '1'. An *item* is the text from one separator (a comma, AND, OR, WHEN
// or UNION) up to the next of the same kind in the same brackets. An item is dropped
//   - if it repeats the item before it, or
//   - if it occurred anywhere before, contains a value or a bracket, and cannot name a table.
//     Only then do its names mean the same in every place.
// There is no other knowledge of SQL here. A short form that does not parse gives no facts.
#pragma once

#include <array>
#include <cstddef>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "parser/facts.h"
#include "parser/stream_lexer.h"

namespace weir::parser {

class ShortForm final : public StreamSink {
public:
  ShortForm() { clear(); }

  void on_token(StreamToken token, std::string_view text) override;
  // Empty if there is none: even the short form is too long or too deep, or has a U&"..." name.
  std::string_view text() const { return {text_.data(), has_failed_ ? 0 : text_.size()}; }
  // Starts the next statement.
  void clear();

private:
  enum Separator : std::size_t { Comma, And, Or, When, Union, SeparatorCount };
  // Offsets in text_. 0 means none, because no statement begins with a separator.
  struct Items {
    std::size_t previous = 0;
    std::size_t current = 0;
  };
  struct Brackets {
    std::array<Items, SeparatorCount> items{};
    bool lists_tables = false; // a comma may be followed by a table
  };

  void append(std::string_view text, std::string_view end = {});
  void add_word(std::string_view word);
  void add_symbol(char symbol);
  void add_value(std::string_view placeholder);
  void end_item(Separator separator);
  bool is_redundant(const Items& items);

  std::vector<char> text_;     // a string's push_back() is not inlined
  std::vector<Brackets> open_; // the first is the statement itself
  std::set<std::string, std::less<>> seen_items_;
  // The length of text_ after the last value or bracket, and after the last token that a table's
  // name may follow.
  std::size_t value_end_ = 0;
  std::size_t table_start_ = 0;
  bool has_failed_ = false;
};

// The short form of a whole query string. Empty if there is none.
std::string short_form(std::string_view text);

// Whether the facts of a short form also hold for the statement: it only reads or changes rows,
// whatever its values are.
bool is_independent_of_values(const Statement& statement);

} // namespace weir::parser

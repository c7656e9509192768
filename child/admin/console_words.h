// Splits a console or PGPOOL command into words, names and quoted strings. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/base/ascii.h"
#include "common/base/text.h"

namespace weir::admin {

class Words {
public:
  explicit Words(std::string_view text) : text_(text) { skip_blanks(); }
  bool at_end() const { return text_.empty(); }
  std::string_view rest() const { return text_; }
  bool at(char c) const { return !text_.empty() && text_.front() == c; }

  bool take(char c) {
    if (!at(c)) return false;
    text_.remove_prefix(1);
    skip_blanks();
    return true;
  }
  // In lower case; empty if there is none.
  std::string word() {
    return lower(take_while([](char c) { return is_word(c); }));
  }
  // WORD and nothing that goes on with it.
  bool take_word(std::string_view wanted) {
    Words ahead = *this;
    if (ahead.word() != wanted) return false;
    *this = ahead;
    return true;
  }
  // As it is written, or what stands in double quotes; nothing if there is no name.
  std::optional<std::string> name() {
    if (at('"')) return quoted('"');
    const std::string_view found = take_while([](char c) { return !ends_name(c); });
    return found.empty() ? std::nullopt : std::optional<std::string>(found);
  }
  std::optional<std::string> quoted(char quote) {
    std::optional<std::string> found = take_quoted(text_, quote);
    skip_blanks();
    return found;
  }
  // As it is written, up to a blank, a quote or a separator; empty if there is none.
  std::string_view bare() {
    return take_while([](char c) { return !ends_bare(c); });
  }

private:
  static bool is_word(char c) { return is_letter(c) || is_digit(c) || c == '_'; }
  static bool ends_bare(char c) {
    return is_space(c) || c == '"' || c == '\'' || c == ',' || c == '=' || c == ';';
  }
  static bool ends_name(char c) {
    return is_space(c) || c == '"' || c == '\'' || c == '.' || c == '=' || c == ';';
  }

  template <typename Belongs> std::string_view take_while(Belongs belongs) {
    std::size_t size = 0;
    while (size < text_.size() && belongs(text_[size])) ++size;
    const std::string_view found = text_.substr(0, size);
    text_.remove_prefix(size);
    skip_blanks();
    return found;
  }
  void skip_blanks() { text_ = skip_spaces(text_); }

  std::string_view text_;
};

} // namespace weir::admin

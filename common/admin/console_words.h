// Splits a console command into words, names and quoted strings. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/base/ascii.h"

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
    if (!at(quote)) return std::nullopt;
    std::string out;
    for (std::size_t i = 1; i < text_.size(); ++i) {
      if (text_[i] != quote) {
        out += text_[i];
      } else if (i + 1 < text_.size() && text_[i + 1] == quote) {
        out += text_[i++];
      } else {
        text_.remove_prefix(i + 1);
        skip_blanks();
        return out;
      }
    }
    return std::nullopt;
  }

private:
  static bool is_word(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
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
  void skip_blanks() {
    while (!text_.empty() && is_space(text_.front())) text_.remove_prefix(1);
  }

  std::string_view text_;
};

} // namespace weir::admin

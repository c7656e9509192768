#include "common/command/placeholders.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/ascii.h"
#include "common/base/text.h"

namespace weir::command {
namespace {

// What the shell makes of the text behind a place in a command. Lost: there may be quotes within
// quotes.
enum class Place { Bare, Single, Double, Comment, Lost };

bool is_plain(char c) {
  return is_letter(c) || is_digit(c) ||
         std::string_view("_-./:,@+=%^").find(c) != std::string_view::npos;
}

class Shell {
public:
  Place place() const { return place_; }

  void read(char c) {
    const char before = std::exchange(last_, c);
    if (place_ == Place::Lost) return;
    if (std::exchange(escaped_, false)) {
      last_ = 'x'; // it has lost its meaning
      return;
    }
    const bool expansion =
        before == '$' && (c == '(' || c == '{' || (c == '\'' && place_ == Place::Bare));
    const bool document = place_ == Place::Bare && before == '<' && c == '<';
    if ((place_ == Place::Bare || place_ == Place::Double) && (c == '`' || expansion || document)) {
      place_ = Place::Lost;
      return;
    }
    switch (place_) {
    case Place::Bare: read_bare(c, before); break;
    case Place::Single: place_ = c == '\'' ? Place::Bare : place_; break;
    case Place::Double:
      place_ = c == '"' ? Place::Bare : place_;
      escaped_ = c == '\\';
      break;
    case Place::Comment: place_ = c == '\n' ? Place::Bare : place_; break;
    case Place::Lost: break;
    }
  }
  // A value stands here: a # behind it begins no comment, and a brace no expansion.
  void read_value() {
    last_ = 'x';
    escaped_ = false;
  }
  bool escaped() const { return escaped_; }

private:
  void read_bare(char c, char before) {
    const bool begins_word =
        std::string_view(" \t\n;&|()<>").find(before) != std::string_view::npos;
    if (c == '\'') place_ = Place::Single;
    if (c == '"') place_ = Place::Double;
    if (c == '#' && begins_word) place_ = Place::Comment;
    escaped_ = c == '\\';
  }

  Place place_ = Place::Bare;
  char last_ = ' ';
  bool escaped_ = false; // the next character is
};

// VALUE for a place within quotes, which stay open.
std::string within(std::string_view value, Place place) {
  if (place == Place::Single) return with_replaced(std::string(value), "'", "'\\''");
  std::string out;
  for (const char c : value) {
    if (std::string_view("$`\"\\").find(c) != std::string_view::npos) out += '\\';
    out += c;
  }
  return out;
}

std::unexpected<Error> refuse(char letter, std::string_view why) {
  return invalid_setting(fmt::format("cannot substitute %{} in the command: {}", letter, why));
}

} // namespace

std::string quoted(std::string_view text) {
  return "'" + within(text, Place::Single) + "'";
}

std::string with_path(std::string_view folder, std::string_view line) {
  return fmt::format("PATH={}:$PATH:/usr/sbin:/usr/bin:/sbin:/bin\n{}", command::quoted(folder),
                     line);
}

std::string expand_unquoted(std::string_view command, const std::vector<Placeholder>& values) {
  std::string out;
  while (!command.empty()) {
    const char letter = command.size() > 1 && command[0] == '%' ? command[1] : '\0';
    const auto found = std::ranges::find(values, letter, &Placeholder::letter);
    out += found != values.end() ? found->value : command.substr(0, 1);
    command.remove_prefix(found != values.end() || letter == '%' ? 2 : 1);
  }
  return out;
}

Result<std::string> expand(std::string_view command, const std::vector<Placeholder>& values) {
  std::string out;
  Shell shell;
  const auto copy = [&](char c) {
    shell.read(c);
    out += c;
  };
  for (std::size_t i = 0; i < command.size(); ++i) {
    if (command[i] != '%' || i + 1 == command.size()) {
      copy(command[i]);
      continue;
    }
    const char letter = command[++i];
    if (letter == '%') {
      copy('%');
      continue;
    }
    const auto found = std::ranges::find(values, letter, &Placeholder::letter);
    if (found == values.end()) continue;
    const std::string& value = found->value;
    const bool plain = std::all_of(value.begin(), value.end(), is_plain);
    if (value.find('\0') != std::string::npos)
      return refuse(letter, "the value contains a NUL byte");
    if (!plain && shell.escaped())
      return refuse(letter, "the value needs quoting, but the placeholder follows a backslash");
    if (!plain && shell.place() == Place::Lost)
      return refuse(
          letter,
          "the value needs quoting, but the placeholder follows `, $(, ${, $' or <<; move the command into a script and pass the value as an argument");
    if (!plain && shell.place() == Place::Comment) continue; // a line break would end it
    const bool bare = shell.place() == Place::Bare;
    out += value.empty() && bare ? "\"\""
           : plain               ? value
           : bare                ? command::quoted(value)
                                 : within(value, shell.place());
    shell.read_value();
  }
  return out;
}

} // namespace weir::command
